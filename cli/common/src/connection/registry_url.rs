//! The URLs of one schema registry. A login in them is taken out at once, so no text can show it.

use std::fmt;
use std::str::FromStr;

use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use weir_client::http::{Url, http_url};
use weir_protocol::sasl::Secret;

/// At least one URL, as `schema.registry.url` lists them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct RegistryUrl {
    pub(super) urls: Vec<Url>,
    /// The first `user:password` that stood before a host.
    pub(super) user_info: Option<Secret>,
}

impl FromStr for RegistryUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const FORM: &str = "write http://HOST:PORT or https://HOST:PORT, with commas between several";
        let (mut urls, mut user_info) = (Vec::new(), None);
        let mut rest = text.trim();
        loop {
            let (scheme, after) = rest.split_once("://").ok_or(FORM)?;
            // Passwords are pasted without escapes, so a comma or a slash does not end one.
            let end = after.find("://").map_or(Some(after.len()), |next| after[..next].rfind(',')).ok_or(FORM)?;
            let (login, place) = after[..end].rsplit_once('@').unwrap_or(("", &after[..end]));
            if !login.is_empty() {
                user_info.get_or_insert_with(|| Secret::new(percent_decode_str(login).collect::<Vec<_>>()));
            }
            let url = http_url(&format!("{scheme}://{place}"));
            let is_bare = |url: &Url| url.query().or(url.fragment()).is_none() && !url.as_str().contains('@');
            urls.push(url.filter(is_bare).ok_or(FORM)?);
            match after.get(end + 1..) {
                Some(next) => rest = next,
                None => return Ok(Self { urls, user_info }),
            }
        }
    }
}

impl RegistryUrl {
    /// Fails if a context may not store it.
    pub fn check_storable(&self) -> Result<(), &'static str> {
        let refusal =
            "a context stores no password: write it as basic.auth.user.info into the file of --registry-config";
        if self.user_info.is_some() { Err(refusal) } else { Ok(()) }
    }
}

impl TryFrom<String> for RegistryUrl {
    type Error = &'static str;

    fn try_from(stored: String) -> Result<Self, Self::Error> {
        let url: Self = stored.parse()?;
        url.check_storable().map(|()| url)
    }
}

impl From<RegistryUrl> for String {
    fn from(url: RegistryUrl) -> Self {
        url.to_string()
    }
}

impl fmt::Display for RegistryUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.urls.iter().map(|url| url.as_str().trim_end_matches('/')).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_leaves_the_url_however_it_is_written() {
        for (text, shown, login) in [
            ("http://a:1/apis/v7/", "http://a:1/apis/v7", None),
            ("https://u:p%40@a, https://u:p%40@b", "https://a,https://b", Some("u:p@")),
            ("https://u:12/x,y#z@w@a", "https://a", Some("u:12/x,y#z@w")),
        ] {
            let url: RegistryUrl = text.parse().unwrap();
            assert_eq!((&*url.to_string(), url.user_info), (shown, login.map(Secret::new)));
        }
        for wrong in ["", "a:8081", "ftp://a", "http://a?token=x", "http://a http://b", "http:u:p@a/://b"] {
            assert!(wrong.parse::<RegistryUrl>().is_err(), "{wrong}");
        }
    }
}
