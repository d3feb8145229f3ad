//! Binds the web listener, and hands it to the services with its security and the settings of the console.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use weir_broker::console::sign_in::links::{Links, Site};
use weir_broker::console::sign_in::provider::Provider;
use weir_broker::net::TlsServerConfig;
use weir_broker::process::StartError;
use weir_broker::security::sasl::Scheme;
use weir_broker::security::tls::Certificates;
use weir_client::host::{ConsoleSetup, WebListener};
use weir_config::definition::list;
use weir_config::web::{LISTENER, WebConfig};
use weir_config::{BrokerConfig, Settings, console, host_name, key};
use weir_controller::record::BrokerEndpoint;

use super::ServiceHost;
use super::entrance::WebEntrance;
use super::sessions::WebSessions;

/// A web listener that accepts no connection yet.
pub(in crate::server) struct BoundWeb {
    socket: TcpListener,
    bound: SocketAddr,
    config: WebConfig,
    provider: Option<Provider>,
    tls: Option<Arc<TlsServerConfig>>,
}

impl BoundWeb {
    /// A taken port fails no start: several nodes of one machine have the same default, and so do containers on its network.
    pub(in crate::server) fn bind(
        config: &BrokerConfig,
        certificates: &Arc<Certificates>,
    ) -> Result<Option<Self>, StartError> {
        let Some(web @ WebConfig { address, secured_as, .. }) = &config.web else { return Ok(None) };
        let provider = web.oauth.clone().map(|oauth| Provider::new(&config.settings, secured_as, oauth)).transpose()?;
        let endpoint = (&*address.host, address.port);
        let socket = weir_os::check_port(endpoint).and_then(|()| TcpListener::bind(endpoint));
        let (bound, socket) = match socket.and_then(|socket| Ok((socket.local_addr()?, socket))) {
            Ok(bound) => bound,
            Err(error) if error.kind() == io::ErrorKind::AddrInUse || config.settings.set(&LISTENER).is_none() => {
                tracing::warn!(%error, %address, "schemas and records over HTTP are not served here: web.listener names another address");
                return Ok(None);
            }
            Err(source) => return Err(StartError::Web { address: address.to_string(), source }),
        };
        let tls = secured_as.protocol.uses_tls().then(|| certificates.accepting(&secured_as.name, secured_as.protocol));
        Ok(Some(Self { socket, bound, config: web.clone(), provider, tls: tls.transpose()? }))
    }

    /// The name of the listener whose security it has.
    pub(in crate::server) fn secured_as(&self) -> String {
        self.config.secured_as.name.clone()
    }

    /// Tells the APIs where the listener is, for a broker that has registered `endpoints`.
    pub(in crate::server) fn announce<'a>(
        &self,
        settings: &Settings,
        endpoints: &[BrokerEndpoint],
        links: &'a Links,
    ) -> &'a Site {
        let Self { bound, config, .. } = self;
        let (advertised, uses_tls) = (self.advertised(endpoints), self.tls.is_some());
        let is_on_loopback = bound.ip().is_loopback();
        // The certificate is for the advertised name.
        let own_host =
            if uses_tls && is_on_loopback == (advertised == "localhost") { advertised } else { &config.address.host };
        links.site.get_or_init(|| Site {
            mode: console::mode(settings, !is_on_loopback && !config.needs_login),
            listener: self.secured_as(),
            public_url: config.public_url.clone(),
            uses_tls,
            host: (!bound.ip().is_unspecified()).then(|| own_host.to_owned()),
            port: bound.port(),
            is_on_loopback,
        })
    }

    fn advertised<'a>(&self, endpoints: &'a [BrokerEndpoint]) -> &'a str {
        endpoints.iter().find(|it| *it.name == *self.config.secured_as.name).map_or("localhost", |it| &it.host)
    }

    /// The listener of a broker that has registered `endpoints`.
    pub(in crate::server) fn open(
        self,
        host: &Arc<ServiceHost>,
        endpoints: &[BrokerEndpoint],
        links: &Links,
    ) -> (WebListener, ConsoleSetup) {
        let settings = &host.node.settings;
        let (site, advertised) = (self.announce(settings, endpoints, links), self.advertised(endpoints));
        let Self { socket, config, tls, provider, .. } = self;
        let (listener, uses_tls) = (config.secured_as.name, tls.is_some());
        let entrance = Arc::new(WebEntrance { host: host.clone(), listener, tls });
        let schemes: Vec<_> = entrance.logins().into_iter().flat_map(Scheme::offered).collect();
        let cluster_name = settings.text(key!("console.cluster.name")).trim();
        let console = ConsoleSetup {
            url: site.url(advertised),
            cluster_name: (!cluster_name.is_empty()).then(|| cluster_name.to_owned()),
            mode: site.mode,
            takes_passwords: schemes.contains(&Scheme::Basic),
            provider: config.oauth.map(|oauth| oauth.authorization_url),
            sessions: Arc::new(WebSessions::new(entrance.clone(), provider)),
            sql: config.sql,
        };
        let named = list(settings.text(key!("web.host.names"))).chain(endpoints.iter().map(|it| &*it.host));
        let named = named.chain(config.public_url.as_ref().and_then(|url| url.host_str()));
        let listener = WebListener {
            socket,
            entrance,
            uses_tls,
            needs_login: config.needs_login,
            schemes: schemes.into_iter().map(Scheme::name).collect(),
            host_names: named.map(str::to_owned).chain(host_name()).chain([config.address.host]).collect(),
            public_url: config.public_url,
            allowed_origins: config.allowed_origins,
            max_connections: settings.get(key!("web.max.connections")),
            memory_bytes: settings.get(key!("web.memory.bytes")),
        };
        (listener, console)
    }
}
