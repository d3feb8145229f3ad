//! `kafka-broker-api-versions`: the most common health check, because it succeeds as soon as the brokers answer.

use clap::Parser;
use weir_client::{Address, Client, ClientError};
use weir_protocol::messages::{ApiKey, ApiVersionsResponse};
use weir_protocol::ordered::Ordered;

use super::connection::Connection;
use super::{Words, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;

/// Show the versions of each API that the brokers speak.
#[derive(Debug, Parser)]
#[command(name = "kafka-broker-api-versions", infer_long_args = true)]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir cluster describe");
    process::run(run(&arguments.connection))
}

async fn run(connection: &Connection) -> Result<(), CommandError> {
    print(&connection.connect().await?).await
}

/// Prints the versions of each broker.
pub(super) async fn print(client: &Client) -> Result<(), CommandError> {
    for broker in client.metadata().brokers.values() {
        let (Address { host, port }, rack) = (&broker.address, broker.rack.as_deref().unwrap_or("null"));
        let versions = match ask(client, &broker.address).await {
            Ok(response) => format!("(\n\t{}\n)", versions(&response).join(",\n\t")),
            Err(error) => format!("ERROR: {error}"),
        };
        output::print(&format!("{host}:{port} (id: {} rack: {rack} isFenced: false) -> {versions}", broker.id))?;
    }
    Ok(())
}

async fn ask(client: &Client, address: &Address) -> Result<ApiVersionsResponse, ClientError> {
    client.connection_to(address).await?.negotiate().await
}

/// A text for each API, in the order of their numbers.
fn versions(response: &ApiVersionsResponse) -> Vec<String> {
    let texts = response
        .api_keys
        .iter()
        .map(|api| {
            let range = match (api.min_version, api.max_version) {
                (min, max) if min == max => min.to_string(),
                (min, max) => format!("{min} to {max}"),
            };
            let text = match ApiKey::try_from(api.api_key) {
                Ok(key) => {
                    let usable = api.max_version.min(key.valid_versions().max);
                    format!("{key:?}({}): {range} [usable: {usable}]", api.api_key)
                }
                Err(_) => format!("UNKNOWN({}): {range}", api.api_key),
            };
            (api.api_key, text)
        })
        .into_map();
    texts.into_values().collect()
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::api_versions_response::ApiVersion;

    use super::*;

    #[test]
    fn an_api_is_named_with_its_versions() {
        let api = |key, min, max| ApiVersion::default().with_api_key(key).with_min_version(min).with_max_version(max);
        let response =
            ApiVersionsResponse::default().with_api_keys(vec![api(18, 0, 4), api(0, 3, 3), api(30_000, 0, 1)]);
        let expected = ["Produce(0): 3 [usable: 3]", "ApiVersions(18): 0 to 4 [usable: 4]", "UNKNOWN(30000): 0 to 1"];
        assert_eq!(versions(&response), expected);
    }
}
