//! Routes as a table, and requests against servers on loopback.

use std::net::SocketAddr;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;

const LIMITS: Limits = Limits { max_body_bytes: 16, timeout: Duration::from_secs(60) };
const KEYS: &str = "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nkeys";

fn proxies(settings: ProxySettings, variables: &[(&str, &str)]) -> Proxies {
    Proxies::read(settings, |name| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned()))
}

fn settings(https: Option<&str>, non_proxy_hosts: &str) -> ProxySettings {
    ProxySettings { http: None, https: https.and_then(proxy_url), non_proxy_hosts: Some(non_proxy_hosts.to_owned()) }
}

#[track_caller]
fn assert_routes(proxies: &Proxies, expected: Route, urls: &str) {
    urls.split(' ').for_each(|url| assert_eq!(proxies.route(&url.parse().unwrap()), expected, "{url}"));
}

#[test]
fn a_variable_names_a_proxy_for_all_but_listed_hosts_loopback_and_the_own_kubernetes() {
    let variables = [
        ("https_proxy", "proxy.test:3128"),
        ("HTTP_PROXY", "socks5://proxy.test"),
        ("NO_PROXY", "corp.test, 192.0.2.0/24"),
        ("KUBERNETES_SERVICE_HOST", "2001:db8::1"),
    ];
    let proxies = proxies(settings(None, ""), &variables);
    assert_routes(&proxies, Route::ProxyOfVariable, "https://id.test https://notcorp.test https://198.51.100.1");
    assert_routes(&proxies, Route::Direct, "http://id.test");
    assert_routes(&proxies, Route::Exempt, "https://id.corp.test https://corp.test:8443 https://192.0.2.7");
    assert_routes(&proxies, Route::Exempt, "https://localhost https://127.1.2.3 https://[::1]");
    assert_routes(&proxies, Route::Exempt, "https://[2001:db8::1]:443 https://kubernetes.default.svc");
}

#[test]
fn no_proxy_takes_stars_ports_and_spaces() {
    let list = "*.corp.test id.test:8443,[2001:db8::1]:443, 2001:db8::2";
    let proxies = proxies(ProxySettings::default(), &[("HTTPS_PROXY", "proxy.test:3128"), ("NO_PROXY", list)]);
    assert_routes(&proxies, Route::Exempt, "https://id.corp.test https://id.test:8443");
    assert_routes(&proxies, Route::Exempt, "https://[2001:db8::1] https://[2001:db8::2]");
    assert_routes(&proxies, Route::ProxyOfVariable, "https://notcorp.test https://id.test https://[2001:db8::1]:8443");
}

#[test]
fn a_setting_names_a_proxy_by_the_rules_of_java() {
    let with = |hosts| proxies(settings(Some("proxy.test:443"), hosts), &[("NO_PROXY", "id.test")]);
    let listed = with("*.Corp.test|192.0.2.*|one.test");
    assert_routes(&listed, Route::Proxy, "https://id.test https://corp.test https://a.one.test");
    assert_routes(&listed, Route::Exempt, "https://id.corp.test https://192.0.2.7 https://one.test https://localhost");
    assert_routes(&with(""), Route::Proxy, "https://localhost");
}

#[test]
fn the_user_of_a_proxy_may_have_a_windows_domain() {
    let url = proxy_url(r"http://CORP\me:secret@proxy.test:3128").unwrap();
    assert_eq!((url.host_str(), url.username()), (Some("proxy.test"), "CORP%5Cme"));
}

/// A server that gives its answers in turn. An empty one closes the connection.
struct Server {
    address: SocketAddr,
    /// The client's port and the head of each request, in small letters.
    seen: Arc<Mutex<Vec<(u16, String)>>>,
}

impl Server {
    async fn start(answers: &[&str]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let server = Self { address: listener.local_addr().unwrap(), seen: Arc::default() };
        let (seen, answers) = (server.seen.clone(), Vec::from_iter(answers.iter().map(|it| (*it).to_owned())));
        tokio::spawn(async move {
            while let Ok((socket, peer)) = listener.accept().await {
                let (seen, answers) = (seen.clone(), answers.clone());
                tokio::spawn(async move {
                    let (mut socket, mut head) = (BufReader::new(socket), String::new());
                    while socket.read_line(&mut head).await.is_ok_and(|bytes| bytes > 0) {
                        if head.ends_with("\r\n\r\n") {
                            let turn = seen.lock().len();
                            seen.lock().push((peer.port(), std::mem::take(&mut head).to_lowercase()));
                            let Some(answer) = answers.get(turn).filter(|it| !it.is_empty()) else { break };
                            socket.write_all(answer.as_bytes()).await.unwrap();
                        }
                    }
                });
            }
        });
        server
    }

    fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    fn requests(&self) -> Vec<String> {
        self.seen.lock().iter().map(|(_, head)| head.split(" http/1.1").next().unwrap().to_owned()).collect()
    }

    fn has_seen(&self, text: &str) -> bool {
        self.seen.lock().iter().any(|(_, head)| head.contains(&text.to_lowercase()))
    }
}

fn moved(status: u16, location: &str) -> String {
    format!("HTTP/1.1 {status} \r\nlocation: {location}\r\ncontent-length: 0\r\n\r\n")
}

fn client() -> HttpClient {
    HttpClient::new(None, Proxies::default(), LIMITS)
}

/// The body, or else the error.
async fn get(client: &HttpClient, url: &str) -> String {
    let outcome = client.get(&url.parse().unwrap()).await;
    outcome.map_or_else(|error| error.to_string(), |it| String::from_utf8_lossy(&it.body).into_owned())
}

#[tokio::test]
async fn a_connection_is_used_again_and_its_end_costs_no_request() {
    let (server, client) = (Server::start(&[KEYS, "", KEYS]).await, client());
    assert!(client.direct.get().is_none());
    for path in ["/a", "/b"] {
        assert_eq!(get(&client, &server.url(path)).await, "keys");
    }
    assert_eq!(server.requests(), ["get /a", "get /b", "get /b"]);
    let ports: Vec<u16> = server.seen.lock().iter().map(|(port, _)| *port).collect();
    assert!(ports[0] == ports[1] && ports[1] != ports[2], "{ports:?}");
    assert!(server.has_seen("user-agent: weir/"));
}

#[tokio::test]
async fn redirections_are_followed_without_credentials_and_not_for_ever() {
    let with_password = |url: String| url.replace("//", "//me:hunter2@");
    let other = Server::start(&[&moved(308, "c?d"), KEYS]).await;
    let server = Server::start(&[&moved(302, &with_password(other.url("/b/")))]).await;
    assert_eq!(get(&client(), &with_password(server.url("/a"))).await, "keys");
    assert_eq!(other.requests(), ["get /b/", "get /b/c?d"]);
    assert!(!server.has_seen("authorization") && !other.has_seen("authorization"));

    let endless = Server::start(&[&*moved(301, "/"); 30]).await;
    assert_eq!(get(&client(), &endless.url("/")).await, "the redirections do not end");
    assert_eq!(endless.requests().len(), MAX_REDIRECTIONS + 1);
}

#[test]
fn a_redirection_never_gives_up_tls() {
    let follows = |from: &str, to| redirected(&from.parse().unwrap(), &HeaderValue::from_static(to)).is_ok();
    assert!(follows("http://a.test", "https://b.test") && follows("https://a.test", "//b.test/keys"));
    assert!(!follows("https://a.test", "HTTP://a.test") && !follows("http://a.test", "file:/keys"));
}

#[tokio::test]
async fn an_answer_without_a_length_may_end_without_the_alert_of_tls_if_it_is_whole() {
    let made = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
    let key = rustls::pki_types::PrivateKeyDer::try_from(made.signing_key.serialize_der()).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let config = config.with_single_cert(vec![made.cert.der().clone()], key).unwrap();
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/", listener.local_addr().unwrap());
    let tls = TlsConfig::with_ca_pem(made.cert.pem().as_bytes()).unwrap();
    let client = HttpClient::new(Some(tls), Proxies::default(), LIMITS);
    let broken = "the answer is incomplete";
    for (rest, expected) in [("\r\n[1]", "[1]"), ("\r\n[1", broken), ("content-length: 9\r\n\r\n[1]", broken)] {
        let serve = async {
            let socket = acceptor.accept(listener.accept().await.unwrap().0).await.unwrap();
            let (mut socket, mut head) = (BufReader::new(socket), String::new());
            while !head.ends_with("\r\n\r\n") {
                assert!(socket.read_line(&mut head).await.unwrap() > 0);
            }
            socket.write_all(format!("HTTP/1.0 200 OK\r\n{rest}").as_bytes()).await.unwrap();
            socket.flush().await.unwrap();
        };
        assert_eq!(futures_util::future::join(serve, get(&client, &url)).await.1, expected);
    }
}

#[tokio::test]
async fn an_answer_is_bounded_in_size_and_time() {
    let long = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(17));
    let server = Server::start(&[&long]).await;
    assert_eq!(get(&client(), &server.url("/")).await, "the answer is longer than 16 bytes");
    let stalling = Server::start(&[&KEYS[..KEYS.len() - 1]]).await;
    let hasty = HttpClient::new(None, Proxies::default(), Limits { timeout: Duration::from_millis(50), ..LIMITS });
    assert_eq!(get(&hasty, &stalling.url("/")).await, "no answer within 50ms");
}

#[tokio::test]
async fn the_proxy_of_https_proxy_gets_its_password_and_is_not_passed_by() {
    let proxy = Server::start(&["HTTP/1.1 503 \r\n\r\n"]).await;
    let refusing = format!("http://me:a%40b@{}", proxy.address);
    for (variable, words) in [(&*refusing, "through HTTPS_PROXY"), ("socks5://proxy.test", "no usable proxy")] {
        let client = HttpClient::new(None, proxies(ProxySettings::default(), &[("HTTPS_PROXY", variable)]), LIMITS);
        let error = get(&client, "https://id.test/keys").await;
        assert!(error.contains(words) && error.contains("NO_PROXY"), "{error}");
        assert!(client.direct.get().is_none());
    }
    assert_eq!(proxy.requests(), ["connect id.test:443"]);
    assert!(proxy.has_seen("proxy-authorization: Basic bWU6YUBi"));
}

#[tokio::test]
async fn the_proxy_of_a_setting_is_not_passed_by_and_its_error_names_no_secret() {
    let (proxy, server) = (Server::start(&["HTTP/1.1 403 \r\n\r\n"]).await, Server::start(&[]).await);
    let settings = settings(Some(&proxy.address.to_string()), "");
    let client = HttpClient::new(None, proxies(settings, &[]), LIMITS);
    let error = get(&client, &format!("https://me:hunter2@{}/?key=hunter2", server.address)).await;
    assert!(error.ends_with("(through the proxy)") && !error.contains("hunter2"), "{error}");
    assert_eq!((proxy.requests(), server.requests()), (vec![format!("connect {}", server.address)], vec![]));
}

#[tokio::test]
async fn the_proxy_of_a_variable_reads_no_token_and_no_request_for_a_host_that_answers() {
    let proxy = Server::start(&[KEYS]).await;
    let server = Server::start(&["HTTP/1.1 503 \r\ncontent-length: 0\r\n\r\n"]).await;
    let proxies = proxies(ProxySettings::default(), &[("HTTP_PROXY", proxy.url("").as_str())]);
    assert_routes(&proxies, Route::DirectOrProxy, "http://hook.test:8080");
    let client = HttpClient::new(None, proxies, LIMITS);
    let url = server.url("/").parse().unwrap();
    let mut request = Request { method: Method::GET, url, headers: HeaderMap::new(), body: None };
    assert_eq!(client.directly_if_possible(&request, LIMITS).await.unwrap().status, StatusCode::SERVICE_UNAVAILABLE);

    // A port that is bound and does not listen refuses connections.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    request.url = format!("http://{}/", closed.local_addr().unwrap()).parse().unwrap();
    assert_eq!(client.directly_if_possible(&request, LIMITS).await.unwrap().body, "keys");
    request.headers.insert(AUTHORIZATION, HeaderValue::from_static("Bearer hunter2"));
    let error = client.directly_if_possible(&request, LIMITS).await.err().unwrap().to_string();
    assert!(error.contains("HTTP_PROXY"), "{error}");
    assert_eq!(proxy.requests(), [format!("get {}", request.url)]);
}

#[test]
fn an_empty_ssl_cert_file_leaves_the_authorities_of_the_system() {
    assert_eq!(authorities(Some(String::new())), authorities(None));
    assert_eq!(authorities(Some("ca.pem".to_owned())).as_deref(), Some("ca.pem"));
}
