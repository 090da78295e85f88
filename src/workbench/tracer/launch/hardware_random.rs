//! Recognises programs that take random numbers from the processor, with the instructions RDRAND and RDSEED.
//!
//! These instructions cannot be traced, so such a program does not repeat with its seed. Only the program's own file is
//! examined: the libraries of most runtimes contain the instructions, but do not use them by default.

use memchr::memmem;
use nix::unistd::Pid;
use object::read::elf::ElfFile64;
use object::{LittleEndian, Object as _, ObjectSection as _, ObjectSymbol as _};

use crate::workbench::tracer::ptrace::program_file::Examiner;

/// Maximum bytes of an examined file. Larger files are runtimes, such as Node.js.
const FILE_BYTES_MAX: u64 = 32 * 1024 * 1024;

/// The function of libstdc++ that `std::random_device` calls.
const RANDOM_DEVICE: &str = "_ZNSt13random_device9_M_getvalEv";

/// A text in programs that contain libstdc++. They have its instructions even if they do not call them.
const STATIC_LIBSTDCXX: &[u8] = b"random_device::random_device(";

/// Texts in cryptographic libraries that have the instructions as a fallback: OpenSSL and its forks, and libsodium.
const CRYPTO_LIBRARIES: [&[u8]; 2] = [b"OPENSSL_ia32cap", b"sodium_crit_enter"];

/// Whether the program of a process takes random numbers from the processor.
pub(super) fn is_used_by(process: Pid) -> bool {
    static FILES: Examiner<bool> = Examiner::new(FILE_BYTES_MAX, is_used_in);
    FILES.result(process)
}

fn is_used_in(file: &[u8]) -> bool {
    let Ok(elf) = ElfFile64::<LittleEndian>::parse(file) else { return false };
    if elf.architecture() != object::Architecture::X86_64 {
        return false;
    }
    if elf.dynamic_symbols().any(|symbol| symbol.is_undefined() && symbol.name() == Ok(RANDOM_DEVICE)) {
        return true;
    }

    let Some(section) = elf.section_by_name(".text") else { return false };
    let code = section.data().unwrap_or_default();
    let has_text = |text: &[u8]| memmem::find(file, text).is_some();
    if !has_instruction(code) {
        return false;
    }
    if has_text(STATIC_LIBSTDCXX) {
        let function = elf.symbol_by_name(RANDOM_DEVICE);
        return function.is_some_and(|function| has_call(code, section.address(), function.address()));
    }
    !CRYPTO_LIBRARIES.into_iter().any(has_text)
}

/// Whether machine code at the address `start` has a `call` of a function.
fn has_call(code: &[u8], start: u64, function: u64) -> bool {
    const CALL: u8 = 0xE8;
    const CALL_BYTES: usize = 5;

    memchr::memchr_iter(CALL, code).any(|at| {
        let next = start.wrapping_add((at + CALL_BYTES) as u64);
        code[at + 1..].starts_with(&(function.wrapping_sub(next) as u32).to_le_bytes())
    })
}

/// Whether machine code has RDRAND or RDSEED, followed by a test of the carry flag, which reports their success.
///
/// The code is not decoded, so the same bytes can be a part of another instruction.
fn has_instruction(code: &[u8]) -> bool {
    const OPCODE: &[u8] = &[0x0F, 0xC7];
    const CARRY_DISTANCE_MAX: usize = 16;

    memmem::find_iter(code, OPCODE).any(|at| match &code[at + OPCODE.len()..] {
        // The high bytes of a distance. This also excludes RDSEED with one register.
        [0xFF, ..] | [_, 0x00 | 0xFE | 0xFF, ..] => false,
        // `jc` and `jnc` with a short distance.
        [0xF0..=0xFE, 0x72 | 0x73, ..] => true,
        // `cmovc`, `jc` and `setc`, and their opposites.
        [0xF0..=0xFE, rest @ ..] => (rest.windows(2).take(CARRY_DISTANCE_MAX))
            .any(|opcode| matches!(opcode, [0x0F, 0x42 | 0x43 | 0x82 | 0x83 | 0x92 | 0x93])),
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn instructions_are_told_from_distances() {
        // rdrand rax; jnc
        assert!(has_instruction(&[0x48, 0x0F, 0xC7, 0xF0, 0x73, 0xFA]));
        // rdseed eax; mov [rdx], eax; setc al
        assert!(has_instruction(&[0x0F, 0xC7, 0xF8, 0x89, 0x02, 0x0F, 0x92, 0xC0]));
        // call; jc
        assert!(!has_instruction(&[0xE8, 0x0F, 0xC7, 0xF8, 0xFF, 0x0F, 0x82, 0, 0, 0, 0]));
        // cmpxchg16b [rdi]; jc
        assert!(!has_instruction(&[0x48, 0x0F, 0xC7, 0x0F, 0x72, 0x00]));
        assert!(!has_instruction(&[0x0F, 0xC7]));
    }
}
