//! The declarations for editions that the libraries' copy of `google/protobuf` lacks, which is older than edition 2023.
//! They have only names and numbers.

use prost_reflect::prost_types::FileDescriptorProto;

use crate::protobuf::source::SubmittedFile;

/// The files with the features of single languages, and their declarations.
pub(in crate::protobuf) const LANGUAGE_FILES: [(&str, &str); 3] = [
    (
        "google/protobuf/cpp_features.proto",
        "extend google.protobuf.FeatureSet { optional CppFeatures cpp = 1000; }
         message CppFeatures {
           optional bool legacy_closed_enum = 1; optional StringType string_type = 2;
           optional bool enum_name_uses_string_view = 3;
           enum StringType { STRING_TYPE_UNKNOWN = 0; VIEW = 1; CORD = 2; STRING = 3; } }",
    ),
    (
        "google/protobuf/java_features.proto",
        "extend google.protobuf.FeatureSet { optional JavaFeatures java = 1001; }
         message JavaFeatures {
           optional bool legacy_closed_enum = 1; optional Utf8Validation utf8_validation = 2; optional bool large_enum = 3;
           optional bool use_old_outer_classname_default = 4; optional NestInFileClass nest_in_file_class = 5;
           enum Utf8Validation { UTF8_VALIDATION_UNKNOWN = 0; DEFAULT = 1; VERIFY = 2; }
           enum NestInFileClass { NEST_IN_FILE_CLASS_UNKNOWN = 0; NO = 1; YES = 2; LEGACY = 3; } }",
    ),
    (
        "google/protobuf/go_features.proto",
        "extend google.protobuf.FeatureSet { optional GoFeatures go = 1002; }
         message GoFeatures {
           optional bool legacy_unmarshal_json_enum = 1; optional APILevel api_level = 2;
           optional StripEnumPrefix strip_enum_prefix = 3;
           enum APILevel { API_LEVEL_UNSPECIFIED = 0; API_OPEN = 1; API_HYBRID = 2; API_OPAQUE = 3; }
           enum StripEnumPrefix { STRIP_ENUM_PREFIX_UNSPECIFIED = 0; STRIP_ENUM_PREFIX_KEEP = 1;
             STRIP_ENUM_PREFIX_GENERATE_BOTH = 2; STRIP_ENUM_PREFIX_STRIP = 3; } }",
    ),
];

/// New types and members of `descriptor.proto`. `FeatureSet` is complete, because the older one has other numbers.
const ADDITIONS: &str = "
    enum Edition { EDITION_LEGACY = 900; EDITION_2024 = 1001; }
    enum SymbolVisibility { VISIBILITY_UNSET = 0; VISIBILITY_LOCAL = 1; VISIBILITY_EXPORT = 2; }
    message FileDescriptorProto { repeated string option_dependency = 15; }
    message DescriptorProto { optional SymbolVisibility visibility = 11; }
    message EnumDescriptorProto { optional SymbolVisibility visibility = 6; }
    message FeatureSet {
      optional FieldPresence field_presence = 1;
      optional EnumType enum_type = 2;
      optional RepeatedFieldEncoding repeated_field_encoding = 3;
      optional Utf8Validation utf8_validation = 4;
      optional MessageEncoding message_encoding = 5;
      optional JsonFormat json_format = 6;
      optional EnforceNamingStyle enforce_naming_style = 7;
      optional DefaultSymbolVisibility default_symbol_visibility = 8;
      extensions 1000 to 10000;
      enum FieldPresence { FIELD_PRESENCE_UNKNOWN = 0; EXPLICIT = 1; IMPLICIT = 2; LEGACY_REQUIRED = 3; }
      enum EnumType { ENUM_TYPE_UNKNOWN = 0; OPEN = 1; CLOSED = 2; }
      enum RepeatedFieldEncoding { REPEATED_FIELD_ENCODING_UNKNOWN = 0; PACKED = 1; EXPANDED = 2; }
      enum Utf8Validation { UTF8_VALIDATION_UNKNOWN = 0; VERIFY = 2; NONE = 3; }
      enum MessageEncoding { MESSAGE_ENCODING_UNKNOWN = 0; LENGTH_PREFIXED = 1; DELIMITED = 2; }
      enum JsonFormat { JSON_FORMAT_UNKNOWN = 0; ALLOW = 1; LEGACY_BEST_EFFORT = 2; }
      enum EnforceNamingStyle { ENFORCE_NAMING_STYLE_UNKNOWN = 0; STYLE2024 = 1; STYLE_LEGACY = 2; }
      enum DefaultSymbolVisibility { DEFAULT_SYMBOL_VISIBILITY_UNKNOWN = 0; EXPORT_ALL = 1; EXPORT_TOP_LEVEL = 2;
        LOCAL_ALL = 3; STRICT = 4; }
    }";

/// The text of one of the [`LANGUAGE_FILES`].
pub(in crate::protobuf) fn language_file(path: &str) -> Option<String> {
    let (_, declarations) = LANGUAGE_FILES.iter().find(|(known, _)| *known == path)?;
    Some(format!("package pb; import 'google/protobuf/descriptor.proto'; {declarations}"))
}

/// Brings the libraries' `descriptor.proto` up to date.
pub(in crate::protobuf) fn complete(descriptor: &mut FileDescriptorProto) {
    let additions = SubmittedFile::Text(ADDITIONS).read(None).expect("the text is valid");
    for addition in additions.enum_type {
        match descriptor.enum_type.iter_mut().find(|it| it.name == addition.name) {
            Some(declaration) => declaration.value.extend(addition.value),
            None => descriptor.enum_type.push(addition),
        }
    }
    descriptor.message_type.retain(|it| it.name() != "FeatureSet");
    for addition in additions.message_type {
        match descriptor.message_type.iter_mut().find(|it| it.name == addition.name) {
            Some(message) => message.field.extend(addition.field),
            None => descriptor.message_type.push(addition),
        }
    }
}
