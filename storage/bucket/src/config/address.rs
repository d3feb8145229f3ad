//! The URL of a folder in Azure Blob Storage or Google Cloud Storage, in the spellings of Hadoop and Iceberg.

use std::fmt;

use weir_client::http::{Url, http_url};

/// The domains of Azure's clouds. A URL cannot name another host, so it cannot lead credentials there.
const AZURE_DOMAINS: [&str; 3] = [GLOBAL_DOMAIN, "core.usgovcloudapi.net", "core.chinacloudapi.cn"];
const GLOBAL_DOMAIN: &str = "core.windows.net";
const AZURE_FORM: &str = "abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH";
const GOOGLE_FORM: &str = "gs://BUCKET/PATH";

/// The API of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Provider {
    /// Amazon S3, or a store with its API.
    S3,
    /// Azure Blob Storage.
    Azure,
    /// Google Cloud Storage.
    Google,
}

impl Provider {
    /// The provider that the scheme of `url` stands for; `None` for a directory or any other text.
    pub fn of(url: &str) -> Option<Self> {
        match url.split_once("://")?.0.to_ascii_lowercase().as_str() {
            "s3" | "s3a" | "s3n" => Some(Self::S3),
            "abfss" | "abfs" | "wasbs" | "wasb" | "az" | "azure" => Some(Self::Azure),
            "gs" | "gcs" => Some(Self::Google),
            _ => None,
        }
    }
}

/// A container of Azure or a bucket of Google. `Display` gives the URL by which query engines know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CloudBucket {
    name: String,
    /// `None` at Google.
    account: Option<Account>,
}

/// A storage account of Azure.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Account {
    name: String,
    domain: &'static str,
}

/// A URL of Azure or Google that names no bucket. The message does not repeat the URL, which may hold a signature.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("write {0}, with the names in lower case, and without port, key or query")]
pub struct MalformedUrl(&'static str);

impl CloudBucket {
    /// Splits `url` into its bucket and the path after it, which is not checked. `None` for a URL of neither cloud.
    pub fn split(url: &str) -> Result<Option<(Self, &str)>, MalformedUrl> {
        let Some((_, place)) = url.split_once("://") else { return Ok(None) };
        let (authority, path) = place.split_once('/').unwrap_or((place, ""));
        let (bucket, form) = match Provider::of(url) {
            Some(Provider::Azure) => (Self::of_azure(authority), AZURE_FORM),
            Some(Provider::Google) => (Self::of_google(authority), GOOGLE_FORM),
            Some(Provider::S3) | None => return Ok(None),
        };
        let bucket = bucket.filter(|_| !path.contains('?')).ok_or(MalformedUrl(form))?;
        Ok(Some((bucket, path)))
    }

    fn of_azure(authority: &str) -> Option<Self> {
        let (container, host) = authority.split_once('@')?;
        let (account, domain) = host.split_once(".dfs.").or_else(|| host.split_once(".blob."))?;
        let domain = AZURE_DOMAINS.into_iter().find(|known| *known == domain)?;
        (is_name(container, 63, "-") && is_name(account, 24, ""))
            .then(|| Self { name: container.to_owned(), account: Some(Account { name: account.to_owned(), domain }) })
    }

    fn of_google(authority: &str) -> Option<Self> {
        is_name(authority, 222, "-_.").then(|| Self { name: authority.to_owned(), account: None })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// The name of its storage account in Azure; `None` at Google.
    pub fn account(&self) -> Option<&str> {
        self.account.as_ref().map(|account| account.name.as_str())
    }

    /// Names its storage account among those of all Azure's clouds, where the same name can have different owners: the bare
    /// name in the global cloud, and the host in any other. `None` at Google.
    pub fn account_id(&self) -> Option<String> {
        let Account { name, domain } = self.account.as_ref()?;
        Some(if *domain == GLOBAL_DOMAIN { name.clone() } else { format!("{name}.blob.{domain}") })
    }

    /// Whether both are at Google, or in one storage account of Azure.
    pub fn shares_store_with(&self, other: &Self) -> bool {
        self.account == other.account
    }

    /// The public address of its store.
    pub fn usual_endpoint(&self) -> Url {
        let address = match &self.account {
            Some(Account { name, domain }) => format!("https://{name}.blob.{domain}"),
            None => "https://storage.googleapis.com".to_owned(),
        };
        http_url(&address).expect("the account's name was checked")
    }
}

impl fmt::Display for CloudBucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.account {
            Some(Account { name, domain }) => write!(f, "abfss://{}@{name}.dfs.{domain}", self.name),
            None => write!(f, "gs://{}", self.name),
        }
    }
}

/// Both clouds demand at least three characters, and begin a name with a letter or a digit.
fn is_name(text: &str, max_bytes: usize, signs: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    (3..=max_bytes).contains(&text.len())
        && text.starts_with(is_plain)
        && text.chars().all(|letter| is_plain(letter) || signs.contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_gives_the_url_of_the_engines_and_the_endpoint_of_the_blobs() {
        for (written, url, endpoint) in [
            ("gcs://a.b_c/x/y", "gs://a.b_c", "https://storage.googleapis.com/"),
            (
                "WASBS://lake@firm.blob.core.chinacloudapi.cn/x/y",
                "abfss://lake@firm.dfs.core.chinacloudapi.cn",
                "https://firm.blob.core.chinacloudapi.cn/",
            ),
        ] {
            let (bucket, path) = CloudBucket::split(written).unwrap().unwrap();
            assert_eq!((bucket.to_string().as_str(), bucket.usual_endpoint().as_str(), path), (url, endpoint, "x/y"));
        }
        assert_eq!(CloudBucket::split("s3://lake/x"), Ok(None));
    }

    #[test]
    fn accounts_of_one_name_in_two_clouds_have_different_ids() {
        let id = |url: &str| CloudBucket::split(url).unwrap().unwrap().0.account_id().unwrap();
        assert_eq!(id("abfss://lake@firm.dfs.core.windows.net"), "firm");
        assert_eq!(id("abfss://lake@firm.dfs.core.chinacloudapi.cn"), "firm.blob.core.chinacloudapi.cn");
    }

    #[test]
    fn a_url_names_no_foreign_host_and_holds_no_secret() {
        for url in [
            "az://lake/x",
            "abfss://lake@firm.dfs.core.windows.net.test/x",
            "abfss://lake:key@firm.dfs.core.windows.net",
            "abfss://lake@firm.dfs.core.windows.net/x?sig=key",
            "gs://",
            "gs://.../x",
            "gs://host:1/x",
        ] {
            assert!(CloudBucket::split(url).is_err(), "{url}");
        }
    }
}
