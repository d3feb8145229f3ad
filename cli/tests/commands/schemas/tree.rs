//! A tree of `.proto` files.

use std::fs;

use serde_json::{Value, json};

use super::{Shell, start};

const MONEY: &str = "message Money { int64 cents = 1; }";

fn write(shell: &Shell, path: &str, declarations: &str) {
    fs::create_dir_all(shell.home.path().join(path).parent().unwrap()).unwrap();
    shell.write(path, format!("syntax = \"proto3\"; package shop; {declarations}"));
}

fn write_tree(shell: &Shell) {
    write(shell, "vendor/base/money.proto", MONEY);
    write(shell, "proto/shop/line.proto", "import 'base/money.proto'; message Line { Money price = 1; }");
    let imports = "import 'shop/line.proto'; import 'base/money.proto'; import 'google/protobuf/timestamp.proto';";
    write(shell, "proto/shop/bill.proto", &format!("{imports} message Bill {{ Line line = 1; Money sum = 2; }}"));
    write(shell, "proto/.cache/stale.proto", "not Protobuf");
}

/// The subject, the version and the novelty of each file.
fn register(shell: &Shell, arguments: &str) -> Value {
    let done = shell.weir(&format!("schema register {arguments} -o json")).json();
    done.as_array().unwrap().iter().map(|it| json!([it["subject"], it["version"], it["created"]])).collect()
}

#[test]
fn a_tree_is_registered_imports_first_and_only_changes_make_versions() {
    let (_broker, shell) = start();
    write_tree(&shell);
    let all = |version: i32, is_new: bool| {
        json!(["base/money.proto", "shop/line.proto", "shop/bill.proto"].map(|it| json!([it, version, is_new])))
    };
    assert_eq!(register(&shell, "proto -I vendor"), all(1, true));
    assert_eq!(register(&shell, "proto/shop -I proto -I vendor"), all(1, false));
    assert_eq!(register(&shell, "t-value proto/shop/bill.proto -I proto -I vendor")[2], json!(["t-value", 1, true]));
    shell.prepare(&[r#"produce t --create --schema latest -v '{"line":{"price":{"cents":3}}}'"#]);

    write(&shell, "vendor/base/money.proto", "message Money { int64 cents = 1; string currency = 2; }");
    shell.prepare(&["schema check proto -I vendor"]);
    assert_eq!(register(&shell, "proto -I vendor"), all(2, true));
    assert_eq!(
        register(&shell, "proto --reference base/money.proto=base/money.proto:1")[1],
        json!(["shop/bill.proto", 1, false])
    );
    assert_eq!(
        register(&shell, ":.eu:t-value proto/shop/line.proto -I vendor")[0],
        json!([":.eu:base/money.proto", 1, true])
    );
}

#[test]
fn nothing_of_a_tree_is_registered_if_one_file_is_invalid_or_incompatible() {
    let (_broker, shell) = start();
    write_tree(&shell);
    shell.weir("schema register proto").failed(1, &["bill.proto imports base/money.proto", "-I FOLDER"]);
    shell.weir("schema register s proto/shop/line.proto").failed(1, &["base/money.proto", "-I FOLDER"]);
    shell.weir("schema register proto -I missing").failed(1, &["cannot read missing"]);
    shell.weir("schema register s proto").failed(2, &["takes no subject"]);
    shell.weir("schema register s 1.avsc -I proto").failed(2, &["only for Protobuf"]);
    write(&shell, "vendor/base/money.proto", &format!("import 'shop/line.proto'; {MONEY}"));
    shell.weir("schema register proto -I vendor").failed(1, &["is not valid", "shop/line.proto"]);
    shell.weir("schema list -o json").printed("[]\n");

    write_tree(&shell);
    register(&shell, "proto -I vendor");
    // The registry cannot judge this file, because its import has changed too.
    write(&shell, "vendor/base/money.proto", &format!("{MONEY} message Tax {{}}"));
    write(&shell, "proto/shop/line.proto", "import 'base/money.proto'; message Line { int32 price = 1; Tax tax = 2; }");
    let checked = shell.weir("schema check proto -I vendor");
    assert!(checked.code == Some(3) && checked.out.contains("is not compatible with shop/line.proto"), "{checked:?}");
    shell.weir("schema register proto -I vendor").failed(1, &["nothing was registered", "shop/line.proto"]);
    assert_eq!(shell.weir("schema get base/money.proto -o json").json()["version"], 1);
    shell.prepare(&["schema config --level none", "schema register proto -I vendor"]);
}
