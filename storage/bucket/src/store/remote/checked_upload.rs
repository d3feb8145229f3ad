//! The checksum by which S3 verifies an upload, and the signature that covers it.
//!
//! `object_store` would compute the checksum of a whole object in one step, which keeps requests from the processor for
//! milliseconds. It accepts none from its caller. So it builds an upload unsigned, and the connector completes it with this.

use std::sync::Arc;

use aws_lc_rs::digest::{self, SHA256};
use base64::prelude::{BASE64_STANDARD, Engine};
use crc_fast::CrcAlgorithm;
use object_store::PutPayload;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequest;
use weir_os::budget;

use crate::config::PayloadCheck;

/// The checksums of one payload.
#[derive(Clone, Default)]
pub(super) struct Checksums {
    /// The hash that the signature covers.
    signed: Option<digest::Digest>,
    /// The name of the checksum header, and its value in Base64.
    header: Option<(&'static str, String)>,
}

impl Checksums {
    /// Gives way between the pieces of `payload`.
    pub(super) fn of(payload: &PutPayload, check: PayloadCheck, needs_header: bool) -> Self {
        let pieces = payload.iter().inspect(|_| budget::give_way());
        match check {
            PayloadCheck::None if !needs_header => Self::default(),
            PayloadCheck::None | PayloadCheck::Crc64Nvme => {
                let mut crc = crc_fast::Digest::new(CrcAlgorithm::Crc64Nvme);
                pieces.for_each(|piece| crc.update(piece));
                let value = BASE64_STANDARD.encode(crc.finalize().to_be_bytes());
                Self { signed: None, header: Some(("x-amz-checksum-crc64nvme", value)) }
            }
            PayloadCheck::Sha256 => {
                let mut hash = digest::Context::new(&SHA256);
                pieces.for_each(|piece| hash.update(piece));
                let hash = hash.finish();
                let header = needs_header.then(|| ("x-amz-checksum-sha256", BASE64_STANDARD.encode(hash)));
                Self { signed: Some(hash), header }
            }
        }
    }
}

/// Travels to the connector as an extension of the request.
#[derive(Clone)]
pub(super) struct CheckedUpload {
    pub(super) checksums: Checksums,
    pub(super) keys: Arc<AwsCredential>,
}

impl CheckedUpload {
    /// Adds the checksum and the signature to `request`.
    pub(super) fn sign(self, request: &mut HttpRequest, region: &str) -> object_store::Result<()> {
        let Checksums { signed, header } = self.checksums;
        if let Some((name, value)) = header {
            request.headers_mut().insert(name, value.parse().expect("Base64 is valid in a header"));
        }
        let authorizer = AwsAuthorizer::new(&self.keys, "s3", region).with_sign_payload(signed.is_some());
        authorizer.try_authorize(request, signed.as_ref().map(AsRef::as_ref))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn each_check_sends_its_published_value_under_the_signature() {
        const UNSIGNED: &str = "UNSIGNED-PAYLOAD";
        const HASH: &str = "15e2b0d3c33891ebb0f1ef609ec419420c20e320ce94c65fbc8c3312448eb225";
        let crc = Some(("x-amz-checksum-crc64nvme", "rosUhgp5mIg="));
        let sha = Some(("x-amz-checksum-sha256", "FeKw08M4keuw8e9gnsQZQgwg4yDOlMZfvIwzEkSOsiU="));
        let payload = ["1234", "56789"].map(Bytes::from).into_iter().collect();
        for (check, needs_header, content, header) in [
            (PayloadCheck::None, false, UNSIGNED, None),
            (PayloadCheck::None, true, UNSIGNED, crc),
            (PayloadCheck::Crc64Nvme, false, UNSIGNED, crc),
            (PayloadCheck::Sha256, false, HASH, None),
            (PayloadCheck::Sha256, true, HASH, sha),
        ] {
            let keys = Arc::new(AwsCredential { key_id: "id".into(), secret_key: "secret".into(), token: None });
            let mut request = HttpRequest::new(Bytes::new().into());
            *request.uri_mut() = "http://127.0.0.1/a".parse().unwrap();
            let checksums = Checksums::of(&payload, check, needs_header);
            CheckedUpload { checksums, keys }.sign(&mut request, "region").unwrap();
            let sent = |name: &str| request.headers()[name].to_str().unwrap();
            assert_eq!(sent("x-amz-content-sha256"), content);
            assert_eq!(sent("authorization").contains("x-amz-checksum-"), header.is_some());
            assert_eq!(header.map(|(name, _)| (name, sent(name))), header);
        }
    }
}
