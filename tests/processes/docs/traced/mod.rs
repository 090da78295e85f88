//! Pages whose commands run programs in virtual time.

mod exercises;
mod servers;
