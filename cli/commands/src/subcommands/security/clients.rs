//! The first administrator: its credentials for the nodes, and its files for clients.

use std::path::Path;

use weir_admin::text::base64;
use weir_protocol::sasl::ScramMechanism;

use super::design::TRUST_STORE;
use super::folder::{Folder, Mode};
use super::node_file::escaped;
use crate::connection::{Bootstrap, Connection, LoginOptions, RegistryOptions, RegistryUrl};
use crate::input::password;

/// The folder of the files for clients.
pub(super) const CLIENTS_FOLDER: &str = "clients";

/// A user with a new password. Neither needs escapes in any of the files.
pub(super) struct Administrator {
    pub(super) name: String,
    password: String,
}

/// Takes a name that every file and setting can hold as it is.
pub(super) fn name(text: &str) -> Result<String, String> {
    match text {
        "ANONYMOUS" => Err("that is the name of clients that do not log in".to_owned()),
        _ if text.starts_with(char::is_alphanumeric)
            && text.chars().all(|it| it.is_ascii_alphanumeric() || "._-@".contains(it)) =>
        {
            Ok(text.to_owned())
        }
        _ => Err("begin with a letter or a digit, and continue with those or . _ - @".to_owned()),
    }
}

impl Administrator {
    pub(super) fn generate(name: &str) -> Self {
        Self { name: name.to_owned(), password: password::generate() }
    }

    /// The value of `sasl.scram.first.credentials`. A reader of it cannot log in.
    pub(super) fn first_credentials(&self) -> String {
        let one = |mechanism: ScramMechanism| {
            let made = mechanism.new_credential(self.password.as_bytes(), ScramMechanism::MIN_ITERATIONS);
            let [salt, stored, server] =
                [&made.salt[..], made.stored_key.expose(), made.server_key.expose()].map(base64::encode);
            let (mechanism, name, iterations) = (mechanism.name(), &self.name, made.iterations);
            format!(
                "{mechanism}=[name={name},salt={salt},iterations={iterations},storedkey={stored},serverkey={server}]"
            )
        };
        ScramMechanism::ALL.map(one).join(";")
    }

    pub(super) fn password_file(&self) -> String {
        format!("{}.password", self.name)
    }

    /// Adds the files for clients to `folder`, which will lie at `dir`. Returns the settings of a context.
    pub(super) fn add_files(
        &self,
        folder: &mut Folder,
        dir: &Path,
        bootstrap: Bootstrap,
        registry: Option<RegistryUrl>,
        authority: &str,
    ) -> Connection {
        let (Self { name, password }, own) = (self, Path::new(CLIENTS_FOLDER));
        let ca = dir.join(own).join(TRUST_STORE);
        let both = format!("bootstrap.servers={bootstrap}\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n");
        let store = escaped(&ca.display().to_string(), "");
        let mut java = format!(
            "{both}sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"{name}\" password=\"{password}\";\nssl.truststore.type=PEM\nssl.truststore.location={store}\n"
        );
        // Only Java's file names the registry: librdkafka refuses keys that it does not know.
        if let Some(url) = &registry {
            java += &format!(
                "schema.registry.url={url}\nbasic.auth.credentials.source=SASL_INHERIT\n\
                 schema.registry.ssl.truststore.type=PEM\nschema.registry.ssl.truststore.location={store}\n"
            );
        }
        let librdkafka =
            format!("{both}sasl.username={name}\nsasl.password={password}\nssl.ca.location={}\n", ca.display());
        folder.add(own.join(TRUST_STORE), Mode::Public, authority);
        folder.add(own.join(self.password_file()), Mode::Secret, format!("{password}\n"));
        folder.add(own.join("client.properties"), Mode::Secret, java);
        folder.add(own.join("librdkafka.properties"), Mode::Secret, librdkafka);
        let password_file = Some(dir.join(own).join(self.password_file()));
        let login = LoginOptions { user: Some(name.clone()), password_file, ..LoginOptions::default() };
        let registry = RegistryOptions { registry, ..RegistryOptions::default() };
        Connection { bootstrap: Some(bootstrap), tls_ca: Some(ca), login, registry, ..Connection::default() }
    }
}
