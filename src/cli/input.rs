//! Reads the files that are parsed as a whole: plans, suites, project files and nodes files.

use std::io::{self, ErrorKind, Read};
use std::path::Path;

use crate::cli::print::terminal::invalid;
use crate::workbench::text::format::with_path;
use crate::workbench::text::text_file;

/// Reads a text file, or stdin if the path is `-`. The limit applies after decompression.
pub(super) fn read_text(path: &Path, mebibytes_max: usize) -> io::Result<String> {
    read_limited(text_file::open(path)?, mebibytes_max)
}

/// Returns a function that adds the path to an error of reading it. A missing file is invalid input.
pub(super) fn expecting<'a>(path: &'a Path, expected: &'a str) -> impl Fn(io::Error) -> io::Error + 'a {
    move |error| {
        let found = match error.kind() {
            ErrorKind::NotFound | ErrorKind::NotADirectory => "nothing",
            ErrorKind::IsADirectory => "a folder",
            _ => return with_path(path)(error),
        };
        invalid(format!("{}: expected {expected}; found {found}", path.display()))
    }
}

pub(super) fn is_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}

/// Returns the number of the line that has the byte at this offset. The first line is 1.
pub(super) fn line_at(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|&byte| byte == b'\n').count()
}

fn read_limited(file: impl Read, mebibytes_max: usize) -> io::Result<String> {
    let bytes_max = mebibytes_max << 20;
    let mut bytes = Vec::new();
    file.take(bytes_max as u64 + 1).read_to_end(&mut bytes)?;
    if bytes.len() > bytes_max {
        return Err(invalid(format!("the file is too large: expected at most {mebibytes_max} MiB")));
    }

    Ok(text_file::checked(&bytes, 1)?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_can_have_exactly_the_maximum_size() {
        let read = |bytes| read_limited(io::repeat(b' ').take(bytes), 1);
        assert_eq!(read(1 << 20).unwrap().len(), 1 << 20);
        let error = read((1 << 20) + 1).unwrap_err();
        assert_eq!(error.to_string(), "the file is too large: expected at most 1 MiB");
    }
}
