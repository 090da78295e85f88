//! Finds out whether a program takes random numbers from the processor, with the instructions RDRAND and RDSEED.
//!
//! These instructions cannot be traced. `std::random_device` of libstdc++ uses them, so the tracer replaces its function
//! in memory. A program with another use does not repeat with its seed. Only the program's own file is examined: the
//! libraries of most runtimes contain the instructions, but do not use them by default.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt as _;

use memchr::memmem;
use nix::unistd::Pid;
use object::elf::Sym64;
use object::read::elf::ElfFile64;
use object::{LittleEndian, Object as _, ObjectSection as _, ObjectSymbol as _};

use crate::workbench::tracer::ptrace::program_file::Examiner;
use crate::workbench::tracer::time::vdso::spare_addr;

/// Maximum bytes of an examined file.
const FILE_BYTES_MAX: u64 = 512 * 1024 * 1024;

/// The function of libstdc++ that `std::random_device` calls.
const RANDOM_DEVICE: &str = "_ZNSt13random_device9_M_getvalEv";

/// The replacement of that function, for x86-64. On ARM64, libstdc++ makes a system call.
#[rustfmt::skip]
const SEEDED_DEVICE: &[u8] = &[
    0xF3, 0x0F, 0x1E, 0xFA,       // endbr64
    0x50,                         // push rax
    0x48, 0x89, 0xE7,             // mov rdi, rsp
    0xBE, 0x04, 0x00, 0x00, 0x00, // mov esi, 4
    0x31, 0xD2,                   // xor edx, edx
    0xB8, 0x3E, 0x01, 0x00, 0x00, // mov eax, 318: getrandom
    0x0F, 0x05,                   // syscall
    0x58,                         // pop rax
    0xC3,                         // ret
];

/// A text in programs that contain libstdc++. They have its instructions even if they do not call them.
const STATIC_LIBSTDCXX: &[u8] = b"random_device::random_device(";

/// Texts in cryptographic libraries that have the instructions as a fallback: OpenSSL and its forks, and libsodium.
const CRYPTO_LIBRARIES: [&[u8]; 2] = [b"OPENSSL_ia32cap", b"sodium_crit_enter"];

/// What the file of a program shows about its random numbers. Its addresses are those in the file.
#[derive(Clone, Copy, Default)]
struct Sources {
    entry: u64,
    device: Option<Device>,
    /// Whether the program has instructions that a replacement of `device` does not avoid.
    has_others: bool,
}

/// Where a program has [`RANDOM_DEVICE`].
#[derive(Clone, Copy)]
enum Device {
    /// The address of the function.
    Own(u64),
    /// The address of the symbol that the dynamic loader resolves.
    Imported(u64),
}

/// The random numbers of a program.
#[derive(PartialEq, Eq)]
pub(super) enum Numbers {
    Seeded,
    /// Some of them may come from the processor.
    Unseeded,
}

/// Seeds `std::random_device` in a process that has loaded a program, and is about to run it.
///
/// `entry` is the address of the program's entry point, and `vdso` that of the vDSO.
pub(super) fn seed(process: Pid, entry: u64, vdso: Option<u64>) -> Numbers {
    static FILES: Examiner<Sources> = Examiner::new(FILE_BYTES_MAX, |file| examine(file).unwrap_or_default());

    let sources = FILES.result(process);
    let base = entry.wrapping_sub(sources.entry);
    let is_seeded = sources.device.is_none_or(|device| device.replace(process, base, vdso).is_some());
    if is_seeded && !sources.has_others { Numbers::Seeded } else { Numbers::Unseeded }
}

fn examine(file: &[u8]) -> Option<Sources> {
    let elf = ElfFile64::<LittleEndian>::parse(file).ok()?;
    if elf.architecture() != object::Architecture::X86_64 {
        return None;
    }

    let device = Device::find(&elf);
    let code = elf.section_by_name(".text")?.data().ok()?;
    let has_text = |text: &[u8]| memmem::find(file, text).is_some();
    let has_others = has_instruction(code)
        && if has_text(STATIC_LIBSTDCXX) {
            device.is_none()
        } else {
            !CRYPTO_LIBRARIES.into_iter().any(has_text)
        };
    Some(Sources { entry: elf.entry(), device, has_others })
}

impl Device {
    fn find(elf: &ElfFile64<'_, LittleEndian>) -> Option<Self> {
        let symbol =
            elf.dynamic_symbols().chain(elf.symbols()).find(|symbol| symbol.name() == Ok(RANDOM_DEVICE))?;
        if !symbol.is_undefined() {
            return Some(Self::Own(symbol.address()));
        }
        // The symbol is among the dynamic ones, which come first.
        let offset = symbol.index().0 * size_of::<Sym64<LittleEndian>>();
        Some(Self::Imported(elf.section_by_name(".dynsym")?.address().wrapping_add(offset as u64)))
    }

    /// Replaces the function in a process whose program is loaded at `base`.
    fn replace(self, process: Pid, base: u64, vdso: Option<u64>) -> Option<()> {
        /// The offset of `st_info` in a symbol. `st_other`, `st_shndx` and `st_value` follow.
        const INFO_OFFSET: u64 = 4;
        /// A local function, hidden, in the first section. The loader does not look for such a symbol in libraries.
        const LOCAL_FUNCTION: [u8; 4] = [2, 2, 1, 0];

        // This file can also write to read-only pages.
        let memory = OpenOptions::new().write(true).open(format!("/proc/{process}/mem")).ok()?;
        let write = |addr, bytes: &[u8]| memory.write_all_at(bytes, addr).ok();
        match self {
            Self::Own(function) => write(base.wrapping_add(function), SEEDED_DEVICE),
            Self::Imported(symbol) => {
                let function = spare_addr(process, vdso?, SEEDED_DEVICE.len())?;
                write(function, SEEDED_DEVICE)?;
                let fields = [&LOCAL_FUNCTION[..], &function.wrapping_sub(base).to_le_bytes()].concat();
                write(base.wrapping_add(symbol).wrapping_add(INFO_OFFSET), &fields)
            }
        }
    }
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
