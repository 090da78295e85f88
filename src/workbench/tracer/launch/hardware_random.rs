//! Recognises programs that take random numbers from the processor, with the instructions RDRAND and RDSEED.
//!
//! These instructions cannot be traced, so such a program does not repeat with its seed. Only the program's own file is
//! examined: the libraries of most runtimes contain the instructions, but do not use them by default.

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic};
use memchr::memmem;
use nix::unistd::Pid;
use object::{Architecture, Object as _};

use super::random_device;
use crate::workbench::tracer::ptrace::program_file::{Examiner, ProgramFile};

/// Maximum bytes of an examined file.
const FILE_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// A text in programs that contain libstdc++. Without their symbols, a call of its instructions cannot be excluded.
const STATIC_LIBSTDCXX: &[u8] = b"random_device::random_device(";

/// Texts in cryptographic libraries that have the instructions as a fallback: OpenSSL and its forks, and libsodium.
const CRYPTO_LIBRARIES: [&[u8]; 2] = [b"OPENSSL_ia32cap", b"sodium_crit_enter"];

/// Where a program has the instructions.
#[derive(Clone, Copy)]
pub(super) enum Use {
    /// In its own copy of [`std::random_device`](random_device), whose function has this distance from the entry point.
    Device(u64),
    Other,
}

/// Examines the program of a process.
pub(super) fn use_by(process: Pid) -> Option<Use> {
    static FILES: Examiner<Use> = Examiner::new(FILE_BYTES_MAX, use_in);
    FILES.result(process)
}

fn use_in(file: &ProgramFile<'_>) -> Option<Use> {
    if file.elf.architecture() != Architecture::X86_64 {
        return None;
    }
    let has_text =
        |section, text: &[u8]| file.has(file.section(section), |part| memmem::find(part, text).is_some());
    let has_crypto = |section| CRYPTO_LIBRARIES.into_iter().any(|text| has_text(section, text));
    let has_code = || file.has(file.section(".text"), has_instruction);

    if let Some(function) = file.symbol(random_device::FUNCTION) {
        return has_code().then(|| Use::Device(function.wrapping_sub(file.elf.entry())));
    }
    // The names of the symbols are first, because they settle it for a large runtime such as Node.js.
    let is_used = !has_crypto(".strtab")
        && has_code()
        && (has_text(".rodata", STATIC_LIBSTDCXX) || ![".dynstr", ".rodata"].into_iter().any(has_crypto));
    is_used.then_some(Use::Other)
}

/// Whether machine code has RDRAND or RDSEED, followed by a test of the carry flag, which reports their success.
///
/// Their bytes also occur in the operands of other instructions, so the code around each occurrence is decoded.
fn has_instruction(code: &[u8]) -> bool {
    const OPCODE: &[u8] = &[0x0F, 0xC7];
    /// A decoder that starts within an instruction finds the real boundaries after a few instructions.
    const LEAD_BYTES: usize = 128;
    const CARRY_DISTANCE_MAX: usize = 6;

    memmem::find_iter(code, OPCODE).any(|at| {
        let start = at.saturating_sub(LEAD_BYTES);
        let decoder = Decoder::with_ip(64, &code[start..], start as u64, DecoderOptions::NONE);
        let mut rest = decoder.into_iter().skip_while(|instruction| instruction.next_ip() <= at as u64);
        rest.next().is_some_and(|found| matches!(found.mnemonic(), Mnemonic::Rdrand | Mnemonic::Rdseed))
            && rest.take(CARRY_DISTANCE_MAX).any(|instruction| tests_carry(&instruction))
    })
}

fn tests_carry(instruction: &Instruction) -> bool {
    use Mnemonic::{Cmovae, Cmovb, Jae, Jb, Setae, Setb};
    matches!(instruction.mnemonic(), Jb | Jae | Cmovb | Cmovae | Setb | Setae)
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
        // rdseed edi; jc
        assert!(has_instruction(&[0x0F, 0xC7, 0xFF, 0x72, 0x00]));
        // call; jc
        assert!(!has_instruction(&[0xE8, 0x0F, 0xC7, 0xF8, 0xFF, 0x0F, 0x82, 0, 0, 0, 0]));
        // lea rax, [rip - 20 MB]; jc
        assert!(!has_instruction(&[0x48, 0x8D, 0x05, 0xC2, 0x0F, 0xC7, 0xFE, 0x72, 0x00]));
        // cmpxchg16b [rdi]; jc
        assert!(!has_instruction(&[0x48, 0x0F, 0xC7, 0x0F, 0x72, 0x00]));
        assert!(!has_instruction(&[0x0F, 0xC7]));
    }
}
