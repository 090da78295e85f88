//! Pages whose commands run programs in virtual time.

mod debugging_page;
mod exercises;
mod servers;
