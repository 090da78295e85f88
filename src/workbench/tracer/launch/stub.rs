//! The stub: a program of a few instructions, which waits until the tracer has set it up.
//!
//! With the `argv` `PATH ARG0 ARG...`, it reads one byte from stdin and then becomes the program at `PATH`. If that
//! fails, its exit code is the `errno`. It exits at the end of stdin, so it does not outlive its parent. If `argv` has
//! only one entry, it sleeps for 1000 s.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, thread};

use rustix::fs::{MemfdFlags, memfd_create};

#[cfg(target_arch = "x86_64")]
#[rustfmt::skip]
const CODE: [u8; 79] = [
    0x5B,                         // pop rbx: argc
    0x83, 0xFB, 0x01,             // cmp ebx, 1
    0x74, 0x34,                   // je sleep
    0x50,                         // push rax
    0x31, 0xFF,                   // xor edi, edi
    0x48, 0x89, 0xE6,             // mov rsi, rsp
    0xBA, 0x01, 0x00, 0x00, 0x00, // mov edx, 1
    0x31, 0xC0,                   // xor eax, eax: read
    0x0F, 0x05,                   // syscall
    0x83, 0xF8, 0x01,             // cmp eax, 1
    0x75, 0x15,                   // jne exit
    0x48, 0x8B, 0x7C, 0x24, 0x08, // mov rdi, [rsp + 8]: argv[0]
    0x48, 0x8D, 0x74, 0x24, 0x10, // lea rsi, [rsp + 16]: the rest of argv
    0x48, 0x8D, 0x14, 0xDE,       // lea rdx, [rsi + rbx * 8]: the environment
    0xB8, 0x3B, 0x00, 0x00, 0x00, // mov eax, 59: execve
    0x0F, 0x05,                   // syscall
    0xF7, 0xD8,                   // exit: neg eax
    0x89, 0xC7,                   // mov edi, eax
    0xB8, 0xE7, 0x00, 0x00, 0x00, // mov eax, 231: exit_group
    0x0F, 0x05,                   // syscall
    0x6A, 0x00,                   // sleep: push 0
    0x68, 0xE8, 0x03, 0x00, 0x00, // push 1000
    0x48, 0x89, 0xE7,             // mov rdi, rsp
    0x31, 0xF6,                   // xor esi, esi
    0xB8, 0x23, 0x00, 0x00, 0x00, // mov eax, 35: nanosleep
    0x0F, 0x05,                   // syscall
    0xEB, 0xE0,                   // jmp exit
];

#[cfg(target_arch = "aarch64")]
#[rustfmt::skip]
const CODE: [u8; 100] = [
    0xF3, 0x03, 0x40, 0xF9, // ldr x19, [sp]: argc
    0x7F, 0x06, 0x00, 0xF1, // cmp x19, #1
    0x00, 0x02, 0x00, 0x54, // b.eq sleep
    0x00, 0x00, 0x80, 0xD2, // mov x0, #0
    0xE1, 0x03, 0x00, 0x91, // mov x1, sp
    0x22, 0x00, 0x80, 0xD2, // mov x2, #1
    0xE8, 0x07, 0x80, 0xD2, // mov x8, #63: read
    0x01, 0x00, 0x00, 0xD4, // svc #0
    0x1F, 0x04, 0x00, 0xF1, // cmp x0, #1
    0xC1, 0x00, 0x00, 0x54, // b.ne exit
    0xE0, 0x07, 0x40, 0xF9, // ldr x0, [sp, #8]: argv[0]
    0xE1, 0x43, 0x00, 0x91, // add x1, sp, #16: the rest of argv
    0x22, 0x0C, 0x13, 0x8B, // add x2, x1, x19, lsl #3: the environment
    0xA8, 0x1B, 0x80, 0xD2, // mov x8, #221: execve
    0x01, 0x00, 0x00, 0xD4, // svc #0
    0xE0, 0x03, 0x00, 0xCB, // exit: neg x0, x0
    0xC8, 0x0B, 0x80, 0xD2, // mov x8, #94: exit_group
    0x01, 0x00, 0x00, 0xD4, // svc #0
    0x00, 0x7D, 0x80, 0xD2, // sleep: mov x0, #1000
    0xE0, 0x7F, 0x00, 0xA9, // stp x0, xzr, [sp]
    0xE0, 0x03, 0x00, 0x91, // mov x0, sp
    0x01, 0x00, 0x80, 0xD2, // mov x1, #0
    0xA8, 0x0C, 0x80, 0xD2, // mov x8, #101: nanosleep
    0x01, 0x00, 0x00, 0xD4, // svc #0
    0xF7, 0xFF, 0xFF, 0x17, // b exit
];

/// The processor in an ELF header: `EM_X86_64` or `EM_AARCH64`.
const MACHINE: u16 = if cfg!(target_arch = "x86_64") { 62 } else { 183 };

/// Returns a command that starts the stub.
pub(crate) fn command() -> io::Result<Command> {
    static STUB: LazyLock<io::Result<File>> = LazyLock::new(|| in_memory().or_else(|_| in_temporary_file()));

    STUB.as_ref().map(command_for).map_err(|error| {
        let folder = env::temp_dir();
        io::Error::other(format!(
            "a program can be started neither from memory nor from {}: {error}; \
             mount /proc, or set TMPDIR to a folder that allows programs",
            folder.display()
        ))
    })
}

/// Returns the command of a node that sleeps for 1000 s.
pub(crate) fn sleeper() -> Command {
    // The stub resolves this path, so it starts itself.
    Command::new("/proc/self/exe")
}

fn command_for(stub: &File) -> Command {
    Command::new(format!("/proc/self/fd/{}", stub.as_raw_fd()))
}

/// Writes the stub to a `memfd`. `vm.memfd_noexec` and security modules can forbid programs there.
fn in_memory() -> io::Result<File> {
    let create = |flags| memfd_create("messenger-stub", MemfdFlags::CLOEXEC | flags);
    // Kernels before 6.3 reject the flag.
    let mut file = File::from(create(MemfdFlags::EXEC).or_else(|_| create(MemfdFlags::empty()))?);
    file.write_all(&image())?;
    try_start(&file)?;
    Ok(file)
}

/// Writes the stub to a file, and removes the file's name.
fn in_temporary_file() -> io::Result<File> {
    let path = env::temp_dir().join(format!("messenger-stub-{:016x}", fastrand::u64(..)));
    let mut writer = OpenOptions::new().write(true).create_new(true).mode(0o700).open(&path)?;
    let file = writer.write_all(&image()).and_then(|()| File::open(&path));
    drop(writer);
    fs::remove_file(&path)?;

    let file = file?;
    try_start(&file)?;
    Ok(file)
}

/// Checks that the system runs the stub from this file.
fn try_start(stub: &File) -> io::Result<()> {
    const RETRIES: usize = 100;

    // `status` closes the pipe. An empty container has no `/dev/null`.
    let start = || command_for(stub).arg0("").arg("").stdin(Stdio::piped()).status().map(drop);
    for _ in 0..RETRIES {
        match start() {
            // A child of another thread has a copy of the writer until it starts its program.
            Err(error) if error.kind() == io::ErrorKind::ExecutableFileBusy => {
                thread::sleep(Duration::from_millis(10));
            }
            result => return result,
        }
    }
    start()
}

/// Returns a static ELF file with one segment, which is the whole file.
fn image() -> Vec<u8> {
    const ADDRESS: u64 = 0x40_0000;
    const PAGE_BYTES_MAX: u64 = 0x1_0000;
    const HEADER_BYTES: u16 = 64;
    const SEGMENT_HEADER_BYTES: u16 = 56;

    let code_offset = u64::from(HEADER_BYTES + SEGMENT_HEADER_BYTES);
    let file_bytes = code_offset + CODE.len() as u64;
    let fields: &[&[u8]] = &[
        b"\x7FELF\x02\x01\x01\0\0\0\0\0\0\0\0\0", // e_ident: 64 bits, little-endian, version 1
        &2_u16.to_le_bytes(),                     // e_type: ET_EXEC
        &MACHINE.to_le_bytes(),                   // e_machine
        &1_u32.to_le_bytes(),                     // e_version
        &(ADDRESS + code_offset).to_le_bytes(),   // e_entry
        &u64::from(HEADER_BYTES).to_le_bytes(),   // e_phoff
        &[0; 12],                                 // e_shoff, e_flags
        &HEADER_BYTES.to_le_bytes(),              // e_ehsize
        &SEGMENT_HEADER_BYTES.to_le_bytes(),      // e_phentsize
        &1_u16.to_le_bytes(),                     // e_phnum
        &[0; 6],                                  // e_shentsize, e_shnum, e_shstrndx
        &1_u32.to_le_bytes(),                     // p_type: PT_LOAD
        &5_u32.to_le_bytes(),                     // p_flags: PF_R | PF_X
        &0_u64.to_le_bytes(),                     // p_offset
        &ADDRESS.to_le_bytes(),                   // p_vaddr
        &ADDRESS.to_le_bytes(),                   // p_paddr
        &file_bytes.to_le_bytes(),                // p_filesz
        &file_bytes.to_le_bytes(),                // p_memsz
        &PAGE_BYTES_MAX.to_le_bytes(),            // p_align
        &CODE,
    ];
    fields.concat()
}

#[cfg(test)]
mod tests {
    use nix::libc;

    use super::*;

    /// Returns the exit code of a stub that reads `input`.
    fn exit_code(stub: &File, args: &[&str], input: &[u8]) -> Option<i32> {
        let mut command = command_for(stub);
        command.arg0(args[0]).args(&args[1..]).env("CODE", "7").stdin(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(input).unwrap();
        child.wait().unwrap().code()
    }

    #[test]
    fn the_stub_starts_a_program_after_one_byte() {
        for stub in [in_memory().unwrap(), in_temporary_file().unwrap()] {
            let shell = ["/bin/sh", "name", "-c", r#"read -r line; [ "$0 $line" = "name b" ] && exit $CODE"#];
            assert_eq!(exit_code(&stub, &shell, b"ab\n"), Some(7));
            assert_eq!(exit_code(&stub, &shell, b""), Some(0));
            assert_eq!(exit_code(&stub, &["/no/such/program", "name"], b"a"), Some(libc::ENOENT));
        }
    }
}
