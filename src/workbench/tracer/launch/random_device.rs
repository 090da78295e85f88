//! Seeds `std::random_device` of libstdc++, which uses RDSEED or RDRAND on x86-64.
//!
//! The tracer replaces its function in the memory of a process. A program has that function in its own file, or the
//! dynamic loader maps it. The loader asks for the status of each library first, so the tracer follows it from there.

use std::fs::OpenOptions;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use nix::libc;
use nix::unistd::Pid;
use object::{Object as _, ObjectSection as _};

use crate::workbench::tracer::arch::{Call, int};
use crate::workbench::tracer::files::paths;
use crate::workbench::tracer::node::Node;
use crate::workbench::tracer::ptrace::program_file::{Examiner, ProgramFile};

/// The function that `std::random_device` calls.
pub(super) const FUNCTION: &str = "_ZNSt13random_device9_M_getvalEv";

#[rustfmt::skip]
const REPLACEMENT: &[u8] = &[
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

/// Maximum bytes of the library, which can have debug information.
const LIBRARY_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// The calls of a loader from the status of a library to the mapping of its code.
const LOADER_CALLS: [i64; 4] = [libc::SYS_fstat, libc::SYS_newfstatat, libc::SYS_read, libc::SYS_mmap];

impl Node {
    /// Notes that a thread asks for the status of the open file with this name.
    pub(crate) fn note_library(&mut self, index: usize, name: &Path) {
        let is_libstdcxx =
            name.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"libstdc++"));
        self.threads[index].loads_libstdcxx = cfg!(target_arch = "x86_64") && is_libstdcxx;
    }

    /// Resumes a thread at the entry or exit of a call. If it has mapped the code of libstdc++, replaces the function.
    pub(crate) fn follow_loader(&mut self, index: usize, call: &Call) -> io::Result<()> {
        static OFFSETS: Examiner<u64> = Examiner::new(LIBRARY_BYTES_MAX, offset_in);

        let thread = &mut self.threads[index];
        let tid = thread.tid;
        let [_addr, length, protection, _flags, fd, offset] = call.args();
        // At the entry of a call, the result is `ENOSYS`.
        let maps_code =
            call.number() == libc::SYS_mmap && int(protection) & libc::PROT_EXEC != 0 && call.result() > 0;
        let is_followed = thread.loads_libstdcxx;
        thread.loads_libstdcxx &= !maps_code && LOADER_CALLS.contains(&call.number());

        if is_followed
            && maps_code
            && let Some(function) = OFFSETS.result_for(&paths::of_descriptor(tid, int(fd)))
            && let Some(distance) = function.checked_sub(offset).filter(|&distance| distance < length)
        {
            self.replace_random_device(tid, call.result().cast_unsigned() + distance);
        }
        self.threads[index].run()
    }

    /// Replaces the function at this address.
    pub(super) fn replace_random_device(&mut self, tid: Pid, function: u64) {
        // This file can also write to read-only pages.
        let memory = OpenOptions::new().write(true).open(format!("/proc/{tid}/mem"));
        self.uses_hardware_random |=
            memory.and_then(|memory| memory.write_all_at(REPLACEMENT, function)).is_err();
    }
}

/// Returns the offset of the function in the file of a library.
fn offset_in(file: &ProgramFile<'_>) -> Option<u64> {
    let code = file.elf.section_by_name(".text")?;
    let (start, _) = code.file_range()?;
    file.symbol(FUNCTION)?.checked_sub(code.address())?.checked_add(start)
}
