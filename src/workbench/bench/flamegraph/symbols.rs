//! Finds out whether a program has the names that a flamegraph needs.

use std::fs;
use std::path::Path;

const NO_SYMBOLS: &str = "has no symbols, so the flamegraph cannot name its functions: build it without `strip` \
    (Go: without `-ldflags -s`)";

const NO_DEBUG_INFORMATION: &str = "has no debug information, so the flamegraph lacks its inlined functions: for \
    Rust, set `debug = \"limited\"` in [profile.release]; for C and C++, use -g";

/// Returns a note if the program is a binary without symbols or debug information.
///
/// A program on `PATH` is not examined: it is usually a shell or an interpreter, which the user does not build.
pub(crate) fn missing_symbols(program: &Path) -> Option<String> {
    if !program.is_file() {
        return None;
    }
    let sections = section_names(&fs::read(program).ok()?)?;
    let has = |suffix| sections.iter().any(|name| name.ends_with(suffix));

    // The link names a file with both. Older versions of Go write `.zdebug_info`.
    if has(".gnu_debuglink") || has("debug_info") {
        return None;
    }
    let lack = if has(".symtab") { NO_DEBUG_INFORMATION } else { NO_SYMBOLS };
    Some(format!("{} {lack}", program.display()))
}

/// Returns `None` for a file that is not a 64-bit ELF file.
#[cfg(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64")))]
fn section_names(file: &[u8]) -> Option<Vec<String>> {
    use object::read::elf::ElfFile64;
    use object::{LittleEndian, Object as _, ObjectSection as _};

    let elf = ElfFile64::<LittleEndian>::parse(file).ok()?;
    Some(elf.sections().filter_map(|section| section.name().ok().map(str::to_owned)).collect())
}

/// The crate has no reader of ELF files on this system.
#[cfg(not(all(target_os = "linux", any(target_arch = "x86_64", target_arch = "aarch64"))))]
const fn section_names(_: &[u8]) -> Option<Vec<String>> {
    None
}
