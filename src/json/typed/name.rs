//! Names of structs that mark JSON text.

/// The name of the newtype struct in which a `Value` passes through serde. The name is compared by its address, so another
/// type with this name does not match.
pub(super) static EXACT: &str = "messenger::Value";

pub(super) fn is_exact(name: &'static str) -> bool {
    std::ptr::eq(name, EXACT)
}

/// The name of the structs in which a `RawValue` of `serde_json` passes through serde.
pub(super) const RAW_VALUE: &str = "$serde_json::private::RawValue";

/// The same for a `Number` of `serde_json` with `arbitrary_precision`.
pub(super) const NUMBER: &str = "$serde_json::private::Number";

/// Whether a struct of this name has JSON text as its only field.
#[inline(always)]
pub(super) fn is_json_text(name: &str) -> bool {
    name == RAW_VALUE || name == NUMBER
}
