//! Serverless mode: the settings of each provisioner. All keys are Weir's own.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, Int, List, Long, String};
use super::super::definition::Update::ReadOnly;
use super::row::{MAX_INT, MAX_LONG, key};

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("serverless.docker.cpu.percent", Int(0, MAX_INT), Some("0"), ReadOnly,
        "Maximum CPU time of an added container, in percent of one core; 0 means no limit."),
    key("serverless.docker.image", String, Some("weir:latest"), ReadOnly,
        "Image of added containers. The engine must have it: it is not pulled."),
    key("serverless.docker.log.bytes", Long(0, MAX_LONG), Some("100000000"), ReadOnly,
        "Maximum output of an added container that the engine keeps, in bytes, if its log driver is json-file or \
         local; 0 leaves that to the engine's settings."),
    key("serverless.docker.memory.bytes", Long(0, MAX_LONG), Some("0"), ReadOnly,
        "Maximum memory of an added container, its page cache included, in bytes; 0 means no limit."),
    key("serverless.docker.mounts", List, Some(""), ReadOnly,
        "Files and folders of the engine's machine that added containers can read, each as /path or /path:/path/in/container."),
    key("serverless.docker.network", String, Some("host"), ReadOnly,
        "Network of added containers: host, or the network of your own in which this node's container is."),
    key("serverless.docker.socket", String, Some("/var/run/docker.sock"), ReadOnly,
        "Unix socket of the Docker engine."),
    key("serverless.kubernetes.ca.file", String, Some("/var/run/secrets/kubernetes.io/serviceaccount/ca.crt"), ReadOnly,
        "CA certificates that verify the API server's certificate, in PEM; empty means those of the system."),
    key("serverless.kubernetes.namespace", String, None, ReadOnly,
        "Namespace of the StatefulSet; by default the content of serverless.kubernetes.namespace.file."),
    key("serverless.kubernetes.namespace.file", String, Some("/var/run/secrets/kubernetes.io/serviceaccount/namespace"), ReadOnly,
        "File that names the namespace of the StatefulSet."),
    key("serverless.kubernetes.statefulset", String, Some("weir-added"), ReadOnly,
        "StatefulSet whose pods are the added brokers."),
    key("serverless.kubernetes.token.file", String, Some("/var/run/secrets/kubernetes.io/serviceaccount/token"), ReadOnly,
        "File with the bearer token for the API server, read for each request; empty means no token."),
    key("serverless.kubernetes.url", String, None, ReadOnly,
        "Address of the API server, as https://host:port; by default that of the cluster in which this pod runs."),
    key("serverless.process.dir", String, None, ReadOnly,
        "Folder for the data of added processes; by default that of the metadata log with -brokers appended to its \
         name, or added-brokers in the first log directory where that would be outside the volume."),
    key("serverless.webhook.adds.disks", Boolean, Some("true"), ReadOnly,
        "Whether each broker of the webhook brings a disk of its own, so that more brokers store more."),
    key("serverless.webhook.ca.file", String, Some(""), ReadOnly,
        "CA certificates that verify the webhook's certificate, in PEM; empty means those of the system."),
    key("serverless.webhook.token.file", String, Some(""), ReadOnly,
        "File with the bearer token for the webhook, read for each request; empty means no token."),
    key("serverless.webhook.url", String, None, ReadOnly,
        "URL of the webhook that lists, starts and removes brokers, as https://host:port/path or with http."),
];
