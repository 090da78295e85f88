//! A `script` element that contains JSON values, one per line.

use std::borrow::Cow;

use maud::Render;

/// Browsers decode no entities in this element. `<` and `&` occur only in the strings of JSON, so they get the escapes of JSON.
/// So does the end of `]]>`, which XML forbids. A carriage return occurs only between tokens, and would end the line.
pub(super) struct DataScript {
    id: &'static str,
    media_type: &'static str,
    content: Vec<u8>,
}

impl DataScript {
    /// Returns an element with the lines that `write` appends.
    pub(super) fn lines(id: &'static str, write: impl FnOnce(&mut Vec<u8>)) -> Self {
        let mut content = vec![b'\n'];
        write(&mut content);
        Self { id, media_type: "text/plain", content }
    }

    /// Returns an element with one value.
    pub(super) fn json(id: &'static str, value: String) -> Self {
        Self { media_type: "application/json", ..Self::lines(id, |out| write_lines([value], out)) }
    }
}

impl Render for DataScript {
    fn render_to(&self, page: &mut String) {
        let Self { id, media_type, content } = self;
        let mut text = Cow::from(simdutf8::basic::from_utf8(content).unwrap_or_default());
        if memchr::memchr3(b'&', b'<', b'\r', content).is_some() {
            text = text.replace('&', "\\u0026").replace('<', "\\u003c").replace('\r', " ").into();
        }
        if memchr::memchr_iter(b'>', content).any(|at| content[..at].ends_with(b"]]")) {
            text = text.replace("]]>", "]]\\u003e").into();
        }
        page.extend([&*format!(r#"<script id="{id}" type="{media_type}">"#), &*text, "</script>"]);
    }
}

pub(super) fn write_lines(lines: impl IntoIterator<Item = String>, out: &mut Vec<u8>) {
    for line in lines {
        out.extend_from_slice(line.as_bytes());
        out.push(b'\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_cannot_end_its_script_element() {
        let lines = [r#"["</script>&]]>"]"#.to_owned(), "\r1".to_owned()];
        let script = DataScript::lines("data", |out| write_lines(lines, out));
        assert_eq!(
            script.render().into_string(),
            "<script id=\"data\" type=\"text/plain\">\n[\"\\u003c/script>\\u0026]]\\u003e\"]\n 1\n</script>"
        );
    }
}
