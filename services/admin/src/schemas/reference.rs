//! A schema's reference to another one, as people write it.

/// The version that stands for a subject's latest one.
pub const LATEST: i32 = -1;

/// Splits `NAME=SUBJECT[:VERSION]` into these three.
pub fn parse(text: &str) -> Result<(&str, &str, i32), &'static str> {
    let parts = text.split_once('=').filter(|(name, target)| !name.is_empty() && !target.is_empty());
    let (name, target) = parts.ok_or("write NAME=SUBJECT or NAME=SUBJECT:VERSION, such as money.proto=money:2")?;
    let numbered = target.rsplit_once(':').and_then(|(subject, version)| Some((name, subject, version.parse().ok()?)));
    Ok(numbered.unwrap_or((name, target.strip_suffix(":latest").unwrap_or(target), LATEST)))
}
