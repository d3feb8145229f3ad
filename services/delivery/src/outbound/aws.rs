//! Signatures for services of AWS.
//!
//! A signed request shows the key's id and the session token. So the node's credentials sign only for hosts at which AWS
//! itself ends TLS. Many other hosts below `amazonaws.com` belong to customers: instances, load balancers and gateways.

use weir_bucket::{Keys, S3Config, Signer};
use weir_client::http::{Request, Url};

use crate::halt::Halt;
use crate::job::Node;
use crate::settings::Aws;

const OWN_KEYS: &str = "give --access-key-id and --secret-key-file";

/// Signs the requests to one origin.
pub(crate) struct SigV4 {
    signer: Signer,
    url: Url,
    service: String,
    region: String,
}

impl SigV4 {
    pub(super) fn new(node: &Node, url: &Url, service: &str, aws: &Aws) -> Result<Self, Halt> {
        let of_host = region_of_own_endpoint(url, service);
        let signer = match (&aws.keys, of_host, bucket(node)) {
            (Some(keys), ..) => {
                let (id, secret) = (keys.access_key_id.clone(), keys.secret_key.expose().to_owned());
                Signer::with_keys(Keys { id, secret, token: None })
            }
            (None, Some(_), Some(bucket)) => Signer::of_node(bucket).map_err(|error| Halt::wait(error, OWN_KEYS))?,
            (None, Some(_), None) => return Err(Halt::wait("the nodes have no credentials of AWS", OWN_KEYS)),
            (None, None, _) => {
                return Err(Halt::stop("the nodes' credentials sign only for AWS's own endpoints", OWN_KEYS));
            }
        };
        let region = aws.region.as_deref().or(of_host).map_or_else(|| aws_region(node, aws), Ok)?.to_owned();
        Ok(Self { signer, url: url.clone(), service: service.to_owned(), region })
    }

    pub(super) async fn sign(&self, request: &mut Request) -> Result<(), Halt> {
        if request.url.origin() != self.url.origin() {
            return Err(Halt::wait("a request to another server is not signed", "check the delivery's address"));
        }
        let signed = self.signer.sign(request, &self.service, &self.region).await;
        signed.map_err(|cause| Halt::wait(cause, "check the credentials of the delivery, or else of the node"))
    }
}

/// The delivery's region, or else that of the node's bucket.
pub(crate) fn aws_region<'a>(node: &'a Node, aws: &'a Aws) -> Result<&'a str, Halt> {
    let region = aws.region.as_deref().or_else(|| Some(&bucket(node)?.region));
    region.ok_or_else(|| Halt::stop("the region of AWS is not known", "give --region"))
}

/// The public host of a service.
pub fn aws_host(service: &str, region: &str) -> String {
    format!("{service}.{region}.amazonaws.com{}", if region.starts_with("cn-") { ".cn" } else { "" })
}

/// The service, if `url` is one of AWS's Iceberg catalogs.
pub(crate) fn aws_catalog(url: &Url) -> Option<&'static str> {
    ["glue", "s3tables"].into_iter().find(|service| region_of_own_endpoint(url, service).is_some())
}

/// The node's bucket, if it is at AWS. The keys of another store mean nothing there.
fn bucket(node: &Node) -> Option<&S3Config> {
    let config = node.s3_bucket()?;
    below_amazonaws(&config.endpoint)?;
    Some(config)
}

fn below_amazonaws(url: &Url) -> Option<&str> {
    let host = url.domain()?;
    host.strip_suffix(".cn").unwrap_or(host).strip_suffix(".amazonaws.com")
}

/// The region in `url`, if that is AWS's own endpoint of `service`.
fn region_of_own_endpoint<'a>(url: &'a Url, service: &str) -> Option<&'a str> {
    let labels: Vec<_> = below_amazonaws(url)?.split('.').collect();
    let ([named @ ("lambda" | "glue" | "s3tables"), region] | [_, region, named @ ("es" | "aoss")]) = labels[..] else {
        return None;
    };
    // `lambda.s3-us-west-2` would be a customer's bucket.
    let is_region = matches!(region.as_bytes(), [b'a'..=b'z', b'a'..=b'z', b'-', .., b'-', b'0'..=b'9']);
    (is_region && named == service && url.scheme() == "https" && url.port().is_none()).then_some(region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_catalogs_of_aws_are_known_by_their_hosts() {
        let hosts = ["glue.eu-west-1.amazonaws.com", "s3tables.us-east-1.amazonaws.com", "glue.shop.test"];
        let services = hosts.map(|host| aws_catalog(&format!("https://{host}/iceberg").parse().unwrap()));
        assert_eq!(services, [Some("glue"), Some("s3tables"), None]);
    }

    #[test]
    fn only_the_services_own_host_counts_as_aws() {
        for (service, url, expected) in [
            ("lambda", "https://lambda.eu-west-1.amazonaws.com/x", Some("eu-west-1")),
            ("glue", "https://glue.cn-north-1.amazonaws.com.cn:443", Some("cn-north-1")),
            ("es", "https://search-a.us-gov-west-1.es.amazonaws.com", Some("us-gov-west-1")),
            ("lambda", "http://lambda.eu-west-1.amazonaws.com", None),
            ("lambda", "https://lambda.eu-west-1.amazonaws.com:8443", None),
            ("lambda", "https://lambda.eu-west-1.amazonaws.com.shop.test", None),
            ("lambda", "https://lambda.s3-us-west-2.amazonaws.com", None),
            ("lambda", "https://lambda.compute-1.amazonaws.com", None),
            ("s3", "https://s3.eu-west-1.amazonaws.com", None),
            ("s3", "https://search-a.eu-west-1.es.amazonaws.com", None),
            ("elb", "https://a.eu-west-1.elb.amazonaws.com", None),
            ("execute-api", "https://a.execute-api.eu-west-1.amazonaws.com", None),
        ] {
            assert_eq!(region_of_own_endpoint(&url.parse().unwrap(), service), expected, "{url}");
        }
    }
}
