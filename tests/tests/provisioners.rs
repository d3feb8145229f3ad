//! The provisioners that ask a server, each against a model of it: their rules, and servers that misbehave.

mod provisioners {
    mod bad_servers;
    mod docker;
    mod kubernetes;
    mod setup;
    mod webhook;
}
