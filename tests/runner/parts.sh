# shellcheck shell=bash
# What suites need beside the build: tools of the machine, and programs that tests/run installs below tests/.cache.

: "${cache:?}"
declare -A tools descriptions

# part NAME TOOLS [DESCRIPTION] : declares a part. One with a description is installed by install_NAME.
# shellcheck disable=SC2034 # tests/run reads the descriptions.
part() { tools[$1]=$2 descriptions[$1]=${3:-}; }

# has COMMAND... : whether every command is installed.
has() { local command; for command in "$@"; do command -v "$command" >/dev/null || return 1; done; }

is_root() { [ "$(id -u)" -eq 0 ]; }
has_postgres() { compgen -G '/usr/lib/postgresql/*/bin/postgres' >/dev/null; }
has_faketime() { compgen -G '/usr/lib/*/faketime' >/dev/null; }
may_use_apt() { has apt-get && is_root; }

# missing_for PART... : names the tools of these parts that this machine lacks.
missing_for() {
  local part tool
  for part in "$@"; do
    for tool in ${tools[$part]}; do
      case $tool in
        root) is_root || echo root ;;
        chromium) has chromium || may_use_apt || echo chromium ;;
        postgresql) has_postgres || may_use_apt || echo "postgresql (Debian's package)" ;;
        faketime) has_faketime || may_use_apt || echo "libfaketime (Debian's package)" ;;
        micromamba) has micromamba || echo "micromamba (https://mamba.readthedocs.io tells how to install it)" ;;
        *) has "$tool" || echo "$tool" ;;
      esac
    done
  done | sort -u | paste -sd , | sed 's/,/, /g'
}

# fresh STAMP FILE... : whether an install is newer than the files that it was made from.
fresh() {
  local stamp=$1 file
  shift
  [ -e "$stamp" ] || return 1
  for file in "$@"; do [ ! "$file" -nt "$stamp" ] || return 1; done
}

# from_maven POM FOLDER [OPTION...] : copies the jars that a pom names to FOLDER/lib.
from_maven() {
  local pom=$1 installed="$cache/$2"
  shift 2
  fresh "$installed/.installed" "$pom" && return 0
  rm -rf "$installed" && mvn -q -B -f "$pom" dependency:copy-dependencies -DoutputDirectory="$installed/lib" "$@" &&
    touch "$installed/.installed"
}

# from_pip SOURCE FOLDER [OPTION...] : installs the packages that SOURCE/requirements.txt names.
from_pip() {
  local requirements="$1/requirements.txt" installed="$cache/$2"
  shift 2
  fresh "$installed/.installed" "$requirements" && return 0
  rm -rf "$installed" && python3 -m pip install -q --disable-pip-version-check --target "$installed" -r "$requirements" "$@" &&
    touch "$installed/.installed"
}

# from_npm SOURCE FOLDER : installs the packages that SOURCE/package-lock.json names.
from_npm() {
  local installed="$cache/$2"
  fresh "$installed/.installed" "$1/package-lock.json" && return 0
  rm -rf "$installed" && mkdir -p "$installed" && cp "$1"/package*.json "$installed/" || return 1
  (cd "$installed" && npm ci --no-audit --no-fund --ignore-scripts --loglevel=error) && touch "$installed/.installed"
}

# from_conda FOLDER PACKAGE... : installs programs of conda-forge, beside those that the folder has.
from_conda() {
  local installed="$cache/$1" stamp="$cache/$1/.installed-$2" verb=install
  shift
  [ ! -e "$stamp" ] || return 0
  [ -d "$installed/conda-meta" ] || { rm -rf "$installed"; verb=create; }
  micromamba "$verb" -q -y -p "$installed" -c conda-forge "$@" >/dev/null && touch "$stamp"
}

# rust_for TARGET : installs conda-forge's Rust with the standard library of this target, for `cargo_for`.
rust_for() { from_conda "rust-$1" rust=1.94.0 "rust-std-$1=1.94.0"; }

# from_debian PACKAGE...
from_debian() {
  local install=(env DEBIAN_FRONTEND=noninteractive apt-get install -qq -y --no-install-recommends "$@")
  # The lists of packages may be missing, or name a version that Debian has replaced.
  { "${install[@]}" || { apt-get update -qq; "${install[@]}"; }; } >"$cache/apt.log" 2>&1 || { tail "$cache/apt.log"; return 1; }
}

# compile_java FOLDER STAMP SOURCE... : compiles into FOLDER/classes, with the jars of FOLDER/lib.
compile_java() {
  local folder="$cache/$1" stamp="$cache/$1/$2"
  shift 2
  fresh "$stamp" "$@" && return 0
  javac -nowarn -proc:none -cp "$folder/lib/*:$folder/classes" -d "$folder/classes" "$@" && touch "$stamp"
}

part root root
part archives "tar xz curl"
part dpkg "dpkg dpkg-shlibdeps adduser unshare setpriv ip ss"
part shell "curl jq"
part valgrind valgrind

part java "java javac mvn" "Apache Kafka with its clients and tools (Maven)"
install_java() { from_maven tests/clients/java/pom.xml java && compile_java java .classes tests/clients/java/src/*.java; }

part python python3 "confluent-kafka, kafka-python and aiokafka (pip)"
install_python() {
  local python="$cache/python" requirements=tests/clients/python/requirements.txt
  fresh "$python/.installed" "$requirements" && return 0
  rm -rf "$python"
  # Some distributions ship an incomplete venv module; virtualenv replaces it.
  python3 -m venv "$python" 2>/dev/null || { rm -rf "$python"; has virtualenv && virtualenv -q "$python"; } || return 1
  "$python/bin/python" -m pip install -q --disable-pip-version-check -r "$requirements" && touch "$python/.installed"
}

part quix python3 "Quix Streams (pip)"
install_quix() { from_pip tests/clients/quix quix --no-warn-conflicts; }

part node "node npm" "kafkajs (npm)"
install_node() { from_npm tests/clients/node node; }

part go go "franz-go, sarama and kafka-go (Go modules)"
install_go() {
  mkdir -p "$cache/go"
  # sarama before 1.45.1 leaves the largest timestamp out of its batches, and many still run it.
  go build -C tests/clients/go -buildvcs=false -o "$cache/go/" ./franz ./sarama ./kafka-go ./logins ./old-records ./transactions &&
    go build -C tests/clients/go -buildvcs=false -modfile=sarama-1.43/go.mod -o "$cache/go/sarama-1.43" ./sarama
}

part rust cargo "Confluent's client for Rust (cargo)"
install_rust() { cargo build -q --locked --manifest-path tests/clients/rust/Cargo.toml --target-dir "$cache/rust"; }

part iam "java mvn python3" "Amazon's signers for AWS_MSK_IAM (Maven, pip; 50 MB)"
install_iam() { from_maven tests/clients/secured/pom.xml iam && from_pip tests/clients/secured iam/python; }

part seaweedfs micromamba "SeaweedFS, as the S3 server (conda-forge)"
install_seaweedfs() { from_conda seaweedfs seaweedfs=4.18; }

part helm "python3 micromamba" "Helm (conda-forge)"
install_helm() { from_conda kubernetes kubernetes-helm=4.2.0; }

part kubernetes "openssl micromamba" "the control plane of Kubernetes, and etcd (conda-forge)"
install_kubernetes() { from_conda kubernetes kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16; }

part image "root python3 openssl chroot" "busybox (on the machine, with apt-get)"
install_image() { has busybox || { may_use_apt && from_debian busybox; }; }

part buildah "root dpkg-shlibdeps jq" "Buildah and busybox (on the machine, with apt-get)"
install_buildah() { has buildah busybox || { may_use_apt && from_debian buildah busybox; }; }

part docker root "Docker's engine and compose tool (on the machine, with apt-get)"
install_docker() {
  has docker busybox ip && { has dockerd || [ -x /usr/sbin/dockerd ]; } &&
    { has docker-compose || docker compose version >/dev/null 2>&1; } && return 0
  ! may_use_apt || from_debian docker.io docker-compose iptables iproute2 busybox
}

part arm "root apt-get micromamba python3 jq" \
  "Rust for aarch64 (conda-forge), pytest and a client (pip), a cross compiler and qemu-user (on the machine, with apt-get)"
install_arm() {
  rust_for aarch64-unknown-linux-gnu && from_pip tests/arm arm &&
    from_debian gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user dpkg-dev
}

part macos "micromamba jq" "Rust with the standard library of macOS (conda-forge)"
install_macos() { from_conda rust-macos rust=1.96.0 rust-std-aarch64-apple-darwin=1.96.0; }

part testcontainers "java mvn python3 node npm" "the Kafka modules of Testcontainers (Maven, pip, npm)"
install_testcontainers() {
  from_maven tests/testcontainers/java/pom.xml testcontainers-java && from_npm tests/testcontainers/node testcontainers-node &&
    from_pip tests/testcontainers/python testcontainers-python
}

part applications "java javac mvn" "Kafka Connect's file connectors and MirrorMaker 2 (Maven)"
install_applications() {
  from_maven tests/applications/file-connectors/pom.xml file-connectors -DincludeArtifactIds=connect-file,kafka-clients &&
    from_maven tests/applications/mirror-maker/pom.xml mirror-maker &&
    install_java && compile_java java .applications tests/applications/*.java
}

# Each framework has a folder of its own, because it brings its own Kafka client.
install_framework() { from_maven "tests/applications/$1/pom.xml" "$1" && compile_java "$1" .classes "tests/applications/$1"/*.java; }

part flink "java javac mvn" "Flink (Maven)"
install_flink() { install_framework flink; }

part spark "java javac mvn" "Spark (Maven)"
install_spark() { install_framework spark; }

part schemas "java mvn python3 go node npm" "five clients of the schema registry, and Java's Avro library (Maven, pip, npm, Go modules)"
install_schemas() {
  local client
  for client in franz confluent; do
    GOTOOLCHAIN=local go build -C tests/schemas/go -buildvcs=false -tags "$client" -o "$cache/schemas-go/$client" . || return 1
  done
  from_maven tests/schemas/java/pom.xml schemas-java && from_npm tests/schemas/node schemas-node &&
    from_pip tests/schemas/python schemas-python
}

part glue "python3 java javac mvn" "pytest, moto, and AWS's serializer for Glue (pip, Maven)"
install_glue() {
  from_pip tests/glue glue --no-warn-conflicts && from_maven tests/glue/pom.xml glue-java &&
    compile_java glue-java .classes tests/glue/Serializer.java
}

part console "python3 npm" "pytest, a browser's driver and axe (pip, npm)"
install_console() { from_npm tests/console console-node && from_pip tests/console console; }

part chromium chromium "Chromium (on the machine, with apt-get)"
install_chromium() { has chromium || from_debian chromium fonts-dejavu-core; }

part deliveries python3 "pytest, DuckDB and PyIceberg (pip)"
install_deliveries() { from_pip tests/deliveries deliveries; }

part clouds "python3 node npm go openssl unshare ip" "Azurite, fake-gcs-server and DuckDB's extension for Azure (npm, Go modules, pip)"
install_clouds() {
  from_pip tests/clouds clouds && from_npm tests/clouds azurite || return 1
  [ -x "$cache/fake-gcs-server/fake-gcs-server" ] ||
    GOTOOLCHAIN=local GOBIN="$cache/fake-gcs-server" go install github.com/fsouza/fake-gcs-server@v1.56.1
}

part spark_sql "python3 java mvn micromamba" "PySpark with Iceberg, and a Java for it (pip, Maven, conda-forge)"
install_spark_sql() {
  # The newest Spark for which Iceberg has a runtime does not run on Java 25.
  from_conda spark-java openjdk=21 && from_pip tests/deliveries/engines engines && from_maven tests/deliveries/engines/pom.xml iceberg
}

part engines "python3 java mvn go micromamba" "Spark, Trino, Iceberg's catalog, OpenSearch and AWS's emulator of Lambda (3 GB)"
install_engines() {
  local emulator=github.com/aws/aws-lambda-runtime-interface-emulator/cmd/aws-lambda-rie@v0.0.0-20261030222936-bef5c4ba774d
  install_spark_sql && from_conda opensearch opensearch=3.5.0 && from_conda trino trino-server=434 || return 1
  [ -x "$cache/lambda/aws-lambda-rie" ] || GOTOOLCHAIN=local GOBIN="$cache/lambda" go install "$emulator"
}

part postgres postgresql "PostgreSQL (on the machine, with apt-get)"
install_postgres() { has_postgres || from_debian postgresql; }

part debezium "java javac mvn" "Debezium, and Kafka Connect to run it (Maven)"
install_debezium() {
  install_java && from_maven tests/deliveries/debezium/pom.xml debezium &&
    compile_java debezium .classes tests/deliveries/debezium/*.java
}

part links python3 "pytest and a client, for links (pip)"
install_links() { from_pip tests/links links; }

part old_kafka "java mvn" "Apache Kafka 2.8 with ZooKeeper (Maven)"
install_old_kafka() { from_maven tests/links/old-kafka/pom.xml old-kafka; }

part drills python3 "pytest and a client, for drills (pip)"
install_drills() { from_pip tests/drills drills; }

part faketime faketime "libfaketime, which gives a node a wrong clock (on the machine, with apt-get)"
install_faketime() { has_faketime || from_debian libfaketime; }

part relay python3 "pytest and a client, for the relay (pip)"
install_relay() { from_pip tests/relay relay; }

part maintenance "java javac mvn go" "the writers of the suite maintenance (Maven, Go modules)"
install_maintenance() {
  install_java && compile_java java .maintenance tests/maintenance/writers/*.java &&
    go build -C tests/clients/go -buildvcs=false -o "$cache/go/" ./maintenance
}

part examples "python3 java javac mvn go node npm" "the clients of docs/examples, and Spring Kafka (Maven, pip, npm, Go modules)"
install_examples() {
  from_pip docs/examples/python examples-python && from_npm docs/examples/javascript examples-node &&
    go build -C docs/examples/go -buildvcs=false -o "$cache/examples-go/" ./... &&
    from_maven docs/examples/java/pom.xml examples-java && from_maven tests/examples/spring/pom.xml examples-spring &&
    compile_java examples-spring .classes tests/examples/spring/Shop.java
}

part fixtures "java javac mvn go node npm" "JUnit and the clients of the manual's test fixtures (Maven, npm, Go modules)"
install_fixtures() {
  from_npm docs/examples/javascript fixtures-node &&
    go test -C docs/examples/go -buildvcs=false -c -o "$cache/fixtures-go" ./fixture &&
    from_maven docs/examples/java/fixture/pom.xml fixtures-java &&
    compile_java fixtures-java .classes docs/examples/java/fixture/PurchasesTest.java
}
