//! Environments as people write them for each family of images.

use super::*;
use crate::Settings;

/// A container's files, and its settings.
struct Container {
    root: tempfile::TempDir,
}

impl Container {
    fn new(files: &[(&str, &str)]) -> Self {
        let container = Self { root: tempfile::tempdir().unwrap() };
        container.write("/etc/weir/image.properties", "listeners=PLAINTEXT://:9092\nlog.dir=/var/lib/weir/data\n");
        files.iter().for_each(|(path, content)| container.write(path, content));
        container
    }

    fn write(&self, path: &str, content: &str) {
        let path = below(self.root.path(), path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }

    fn read(&self, environment: &[(&str, &str)]) -> Result<ImageSettings, SettingsError> {
        let variables = environment.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let image = (DEFAULTS_VARIABLE.to_owned(), "/etc/weir/image.properties".to_owned());
        ImageSettings::read(&variables.chain([image]).collect(), self.root.path())
    }

    /// The keys that `environment` sets, the later ones over the earlier ones.
    fn settings(&self, environment: &[(&str, &str)]) -> BTreeMap<String, String> {
        let image = self.read(environment).unwrap();
        image.defaults.into_iter().chain(image.variables).collect()
    }
}

#[track_caller]
fn check(settings: &BTreeMap<String, String>, expected: &[(&str, &str)]) {
    for (key, value) in expected {
        assert_eq!(settings.get(*key).map(String::as_str), Some(*value), "{key}");
    }
}

#[test]
fn a_compose_file_for_apache_kafka_sets_the_same_keys() {
    let container = Container::new(&[]);
    let settings = container.settings(&[
        ("KAFKA_NODE_ID", "1"),
        ("KAFKA_PROCESS_ROLES", "broker,controller"),
        ("KAFKA_LISTENERS", "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092"),
        ("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092"),
        ("KAFKA_LISTENER_NAME_PLAINTEXT__HOST_SSL_CLIENT_AUTH", "none"),
        ("KAFKA_A___B", "c"),
        ("CLUSTER_ID", "4L6g3nShT-eMCtK--X86sw"),
    ]);
    check(
        &settings,
        &[
            ("node.id", "1"),
            ("process.roles", "broker,controller"),
            ("listeners", "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092"),
            ("advertised.listeners", "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092"),
            ("listener.name.plaintext_host.ssl.client.auth", "none"),
            ("a-b", "c"),
            ("cluster.id", "4L6g3nShT-eMCtK--X86sw"),
            ("log.dir", "/var/lib/weir/data"),
        ],
    );
}

#[test]
fn listeners_follow_the_advertised_ones_of_the_short_name() {
    let container = Container::new(&[]);
    let advertised = "PLAINTEXT://kafka:29092, PLAINTEXT_HOST://localhost:9092";
    let settings = container.settings(&[("KAFKA_ADVERTISED_LISTENERS", advertised), ("KAFKA_LISTENERS", "")]);
    check(&settings, &[("listeners", "PLAINTEXT://:29092,PLAINTEXT_HOST://:9092")]);
    let bitnami = container.settings(&[("KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:29092")]);
    check(&bitnami, &[("listeners", "PLAINTEXT://:9092")]);
    let port = container.settings(&[("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://:19092")]);
    check(&port, &[("listeners", "PLAINTEXT://:9092"), ("advertised.listeners", "PLAINTEXT://:19092")]);
    let empty = container.settings(&[("KAFKA_ADVERTISED_LISTENERS", "")]);
    check(&empty, &[("listeners", "PLAINTEXT://:9092")]);
    assert!(!empty.contains_key("advertised.listeners"));
}

#[test]
fn secrets_of_apache_and_confluent_lie_in_one_folder() {
    let container = Container::new(&[("/etc/kafka/secrets/key_creds", "abcdefgh\n")]);
    let environment = [("KAFKA_SSL_KEYSTORE_FILENAME", "kafka.pem"), ("KAFKA_SSL_KEY_CREDENTIALS", "key_creds")];
    let expected = [("ssl.keystore.location", "/etc/kafka/secrets/kafka.pem"), ("ssl.key.password", "abcdefgh")];
    check(&container.settings(&environment), &expected);
    let missing = container.read(&[("KAFKA_SSL_KEY_CREDENTIALS", "other")]).unwrap_err().to_string();
    assert!(missing.contains("/etc/kafka/secrets/other"), "{missing}");
}

#[test]
fn a_compose_file_for_bitnami_sets_the_same_keys() {
    let container = Container::new(&[
        ("/run/secrets/id", "abcdefghijklmnopqrstuv\n"),
        ("/bitnami/kafka/config/certs/kafka.keystore.pem", "chain\n"),
        ("/bitnami/kafka/config/certs/kafka.keystore.key", "key\n"),
        ("/bitnami/kafka/config/certs/kafka.truststore.pem", "authority\n"),
    ]);
    let settings = container.settings(&[
        ("KAFKA_CFG_NODE_ID", "0"),
        ("KAFKA_CFG_NUM_PARTITIONS", "3"),
        ("KAFKA_NUM_PARTITIONS", "4"),
        ("KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "PLAIN"),
        ("KAFKA_KRAFT_CLUSTER_ID_FILE", "/run/secrets/id"),
        ("KAFKA_TLS_TYPE", "PEM"),
        ("KAFKA_TLS_CLIENT_AUTH", "none"),
        ("ALLOW_PLAINTEXT_LISTENER", "yes"),
    ]);
    check(
        &settings,
        &[
            ("node.id", "0"),
            ("num.partitions", "4"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("cluster.id", "abcdefghijklmnopqrstuv"),
            ("ssl.keystore.certificate.chain", "chain"),
            ("ssl.keystore.key", "key"),
            ("ssl.truststore.location", "/bitnami/kafka/config/certs/kafka.truststore.pem"),
            ("ssl.client.auth", "none"),
        ],
    );
    assert_eq!(container.read(&[("ALLOW_PLAINTEXT_LISTENER", "yes")]).unwrap().warning, None);
}

#[test]
fn values_are_read_as_from_a_properties_file_wherever_an_image_copies_them_into_one() {
    let container =
        Container::new(&[("/etc/kafka/secrets/key_creds", "a\\\\b\n"), ("/run/secrets/line", "M \\\n required;\n")]);
    let environment = [
        ("KAFKA_ADVERTISED_LISTENERS", "A://kafka:1,\\\n  B://localhost:2"),
        ("KAFKA_CFG_SASL_JAAS_CONFIG_FILE", "/run/secrets/line"),
        ("KAFKA_SSL_KEY_CREDENTIALS", "key_creds"),
        ("KAFKA_SUPER_USERS", r"User:CN=Doe\, John"),
    ];
    let expected = [
        ("listeners", "A://:1,B://:2"),
        ("sasl.jaas.config", "M required;"),
        ("ssl.key.password", r"a\b"),
        ("super.users", r"User:CN=Doe\, John"),
    ];
    check(&container.settings(&environment), &expected);
    let kept = container.read(&environment).unwrap().backslashes;
    assert_eq!(kept, Some(SettingsWarning::Backslashes(vec!["KAFKA_SUPER_USERS".to_owned()])));
}

#[test]
fn the_jaas_file_is_found_among_the_options_of_java() {
    let read = |options| Container::new(&[]).read(&[("KAFKA_OPTS", options)]).unwrap();
    for options in
        ["-Xmx1g -Djava.security.auth.login.config=/a.conf -Db=c", "'-Djava.security.auth.login.config==/a.conf'"]
    {
        assert_eq!(read(options).variables, [("sasl.jaas.location".to_owned(), "/a.conf".to_owned())]);
    }
    let warning = read("-Djava.security.auth.login.config=/a.conf -Db=c").warning.unwrap().to_string();
    assert!(warning.contains(": -Db in KAFKA_OPTS ("), "{warning}");
}

#[test]
fn variables_without_effect_are_named_in_one_line_with_the_reasons() {
    let environment = [
        ("KAFKA_HEAP_OPTS", "-Xmx1g"),
        ("KAFKA_JMX_PORT", "9101"),
        ("KAFKA_LOG4J_ROOT_LOGLEVEL", "WARN"),
        ("KAFKA_CFG_ZOOKEEPER_CONNECT", "zookeeper:2181"),
        ("KAFKA_CLIENT_PASSWORDS", "c2VjcmV0"),
    ];
    let said = Container::new(&[]).read(&environment).unwrap().warning.unwrap().to_string();
    assert_eq!(
        said,
        "these variables of Kafka's images have no effect: \
         KAFKA_LOG4J_ROOT_LOGLEVEL (WEIR_LOG filters the log); KAFKA_HEAP_OPTS, KAFKA_JMX_PORT (there is no JVM); \
         KAFKA_CFG_ZOOKEEPER_CONNECT (there is no ZooKeeper: nodes find each other by \
         controller.quorum.voters); KAFKA_CLIENT_PASSWORDS (users are set in sasl.scram.first.credentials or in a \
         JAAS line or file)"
    );
}

#[test]
fn the_data_goes_to_a_mounted_volume_unless_a_key_says_otherwise() {
    let mounts = "36 22 8:1 /volumes/data /bitnami/kafka rw,relatime - ext4 /dev/sda1 rw\n";
    let container = Container::new(&[("/proc/self/mountinfo", mounts)]);
    check(&container.settings(&[]), &[("log.dir", "/bitnami/kafka/data")]);
    check(&container.settings(&[("KAFKA_LOG_DIRS", "/kafka")]), &[("log.dirs", "/kafka")]);
}

#[test]
fn a_mounted_file_is_found() {
    let path = "/mnt/shared/config/server.properties";
    let container = Container::new(&[(path, "num.partitions=3\n")]);
    assert_eq!(container.read(&[]).unwrap().file, Some(below(container.root.path(), path)));
}

#[test]
fn outside_of_an_image_the_variables_have_no_effect() {
    let environment = [("KAFKA_NUM_PARTITIONS", "3"), ("KAFKA_HEAP_OPTS", "-Xmx1g"), ("CLUSTER_ID", "x")];
    let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let (settings, warnings) = Settings::load(None, environment.into_iter(), &[]).unwrap();
    assert_eq!((settings.keys().count(), warnings.len()), (0, 0));
}

#[test]
fn in_an_image_each_layer_wins_over_those_below_it() {
    let defaults = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        defaults.path(),
        "num.partitions=1\nnum.network.threads=1\nnum.replica.fetchers=1\nfetch.max.bytes=1111\n",
    )
    .unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "num.partitions=2\nnum.network.threads=2\nnum.replica.fetchers=2\n").unwrap();
    let environment = [
        (DEFAULTS_VARIABLE, defaults.path().to_str().unwrap()),
        ("KAFKA_NUM_PARTITIONS", "3"),
        ("KAFKA_NUM_NETWORK_THREADS", "3"),
        ("WEIR_NUM_PARTITIONS", "4"),
        // Made by Kubernetes for services called weir and kafka.
        ("WEIR_SERVICE_HOST", "10.0.0.1"),
        ("KAFKA_PORT", "tcp://10.0.0.1:9092"),
        ("KAFKA_PORT_9092_TCP_ADDR", "10.0.0.1"),
    ];
    let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let (settings, warnings) = Settings::load(Some(file.path()), environment.into_iter(), &[]).unwrap();
    let keys = ["fetch.max.bytes", "num.replica.fetchers", "num.network.threads", "num.partitions"];
    assert_eq!(
        (keys.map(|key| settings.value(key).unwrap().parse::<i64>().unwrap()), warnings),
        ([1111, 2, 3, 4], Vec::new())
    );
}
