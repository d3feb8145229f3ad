//! Files as the library's reader of rows sees them.

use bytes::Bytes;
use parquet::basic::{ColumnOrder, Compression};
use parquet::file::reader::{FileReader, SerializedFileReader};

use super::write::write_columns;
use super::{Codec, Merge, ParquetError, Written};
use crate::columns::{Column, Values};
use crate::types::{Field, Primitive, Schema, Type};

fn leaf(id: i32, name: &str, primitive: &str) -> Field {
    Field::optional(id, name, Type::Primitive(Primitive::parse(primitive).unwrap()))
}

fn list(id: i32, name: &str, element: Field) -> Field {
    Field::optional(id, name, Type::List(Box::new(element)))
}

fn table(fields: Vec<Field>) -> Schema {
    Schema { fields, ..Schema::default() }
}

fn column(values: Values, definitions: &[i16], repetitions: &[i16]) -> Column {
    Column { values, definitions: definitions.to_vec(), repetitions: repetitions.to_vec() }
}

fn file(fields: Vec<Field>, mut columns: Vec<Column>) -> Written {
    write_columns(&table(fields), Codec::None, &mut |_| columns.remove(0)).unwrap()
}

fn single(primitive: &str, values: Values, rows: usize) -> Written {
    file(vec![leaf(1, "a", primitive)], vec![column(values, &vec![1; rows], &[])])
}

fn merged(fields: Vec<Field>, files: &[&Written]) -> Result<Written, ParquetError> {
    let mut merge = Merge::new(&table(fields))?;
    files.iter().try_for_each(|file| merge.add(file.bytes.clone()))?;
    merge.finish()
}

fn reader(file: &Written) -> SerializedFileReader<Bytes> {
    SerializedFileReader::new(file.bytes.clone()).unwrap()
}

fn rows(file: &Written) -> Vec<String> {
    reader(file).get_row_iter(None).unwrap().map(|row| row.unwrap().to_string()).collect()
}

fn bounds(file: &Written) -> Option<(Vec<u8>, Vec<u8>)> {
    file.columns[&1].lower.clone().zip(file.columns[&1].upper.clone())
}

#[test]
fn elements_keys_and_values_have_ids() {
    let entry = [Field { required: true, ..leaf(2, "key", "string") }, list(3, "value", leaf(4, "element", "uuid"))];
    let fields = vec![Field::optional(1, "m", Type::Map(entry.into())), Field::optional(5, "s", Type::Struct(vec![]))];
    let (reader, mut text) = (reader(&merged(fields, &[]).unwrap()), Vec::new());
    parquet::schema::printer::print_schema(&mut text, reader.metadata().file_metadata().schema());
    let text = String::from_utf8(text).unwrap();
    assert!(["m [1]", "key [2]", "value [3]", "element [4]"].iter().all(|field| text.contains(field)), "{text}");
    assert!(!text.contains("[5]"));
}

#[test]
fn bounds_leave_out_nan_also_after_a_merge() {
    let only_nan = single("double", Values::Double(vec![f64::NAN]), 1);
    let mixed = single("double", Values::Double(vec![-f64::NAN, 0.0, -0.0, f64::NAN]), 4);
    assert_eq!((bounds(&only_nan), only_nan.columns[&1].nans), (None, Some(1)));
    for (files, nans) in [(&[&mixed][..], 2), (&[&only_nan, &mixed], 3)] {
        let file = merged(vec![leaf(1, "a", "double")], files).unwrap();
        assert_eq!(bounds(&file), Some(((-0_f64).to_le_bytes().into(), 0_f64.to_le_bytes().into())));
        assert_eq!(file.columns[&1].nans, Some(nans));
    }
}

#[test]
fn a_new_field_inside_a_list_keeps_the_shape_of_its_siblings() {
    let items = |fields| list(1, "items", Field::optional(2, "element", Type::Struct(fields)));
    let tags = |name| list(3, name, leaf(4, "element", "int"));
    let levels = column(Values::Int(vec![1, 2]), &[6, 6, 2, 3, 1, 0], &[0, 2, 1, 1, 0, 0]);
    let dropped = column(Values::Int(vec![]), &[0; 3], &[]);
    let old = file(vec![items(vec![tags("tags")]), leaf(5, "b", "int")], vec![levels, dropped]);
    let new = vec![list(7, "b", leaf(8, "element", "long")), items(vec![leaf(6, "n", "string"), tags("renamed")])];
    let expected = [
        "{b: null, items: [{n: null, renamed: [1, 2]}, null, {n: null, renamed: null}]}",
        "{b: null, items: []}",
        "{b: null, items: null}",
    ];
    let once = merged(new.clone(), &[&old]).unwrap();
    assert_eq!(rows(&merged(new, &[&once, &old]).unwrap()), expected.repeat(2));
}

#[test]
fn types_widen_and_never_narrow() {
    let check = |mut file: Written, types: &[&str], expected: &str| {
        for pair in types.windows(2) {
            file = merged(vec![leaf(1, "a", pair[1])], &[&file]).unwrap();
            assert_eq!(rows(&file), [expected]);
            assert!(matches!(merged(vec![leaf(1, "a", pair[0])], &[&file]), Err(ParquetError::Unfit(1))));
        }
    };
    let required = Field { required: true, ..leaf(1, "a", "int") };
    check(file(vec![required], vec![column(Values::Int(vec![-7]), &[0], &[])]), &["int", "long"], "{a: -7}");
    check(single("float", Values::Float(vec![1.5]), 1), &["float", "double"], "{a: 1.5}");
    let decimal = || single("decimal(5,2)", Values::Int(vec![-125]), 1);
    check(
        decimal(),
        &["decimal(5,2)", "decimal(9,2)", "decimal(18,2)", "decimal(20,2)", "decimal(38,2)"],
        "{a: -1.25}",
    );
    check(decimal(), &["decimal(5,2)", "decimal(30,2)"], "{a: -1.25}");
}

#[test]
fn large_row_groups_are_copied_and_small_ones_joined() {
    let large = single("int", Values::Int(vec![256; 300_000]), 300_000);
    let small = single("int", Values::Int(vec![-1, 7]), 2);
    let file = merged(vec![leaf(1, "a", "int"), leaf(2, "b", "double")], &[&small, &large, &small]).unwrap();
    let reader = reader(&file);
    let groups = reader.metadata().row_groups().iter();
    // The inputs are not compressed, and a decoded column would be.
    let groups = groups.map(|group| (group.num_rows(), group.column(0).compression() == Compression::UNCOMPRESSED));
    assert_eq!(Vec::from_iter(groups), [(300_000, true), (4, false)]);
    assert_eq!(bounds(&file), Some(((-1_i32).to_le_bytes().into(), 256_i32.to_le_bytes().into())));
    assert_eq!((file.rows, file.columns[&2].nulls, file.split_offsets.len()), (300_004, 300_004, 2));
}

#[test]
fn lists_of_strings_stay_whole_across_steps_and_pages() {
    let (fields, count) = (vec![list(1, "a", leaf(2, "element", "string"))], 21_000);
    let values = Values::Bytes { data: "xy".repeat(count).into(), ends: (1..=2 * count as u32).collect() };
    let file = file(fields.clone(), vec![column(values, &[3, 2, 3].repeat(count), &[0, 1, 1].repeat(count))]);
    assert!(rows(&merged(fields, &[&file, &file]).unwrap()) == [r#"{a: ["x", null, "y"]}"#].repeat(2 * count));
}

#[test]
fn removed_rows_take_their_items_with_them_across_steps_and_row_groups() {
    let fields = vec![list(1, "a", leaf(2, "element", "int"))];
    let lists = |rows: i32| {
        let values = Values::Int((0..rows).flat_map(|row| [row, -row]).collect());
        file(fields.clone(), vec![column(values, &[3, 2, 3].repeat(rows as usize), &[0, 1, 1].repeat(rows as usize))])
    };
    let both = merged(fields.clone(), &[&lists(270_000), &lists(5)]).unwrap();
    let mut merge = Merge::new(&table([fields, vec![leaf(3, "b", "int")]].concat())).unwrap();
    merge.add_without(both.bytes, (0..270_005).filter(|row| ![1, 5000, 270_003].contains(row)).collect()).unwrap();
    assert_eq!(rows(&merge.finish().unwrap()), [1, 5000, 3].map(|n| format!("{{a: [{n}, null, -{n}], b: null}}")));
}

#[test]
fn any_flipped_bit_and_any_cut_is_an_error() {
    let value = "weir-1-crc32:00000000";
    let good = single("string", Values::Bytes { data: value.into(), ends: vec![value.len() as u32] }, 1).bytes;
    let add = |file: Bytes| Merge::new(&table(vec![leaf(1, "a", "string")])).unwrap().add(file);
    add(good.clone()).unwrap();
    for index in 0..good.len() {
        let mut flipped = good.to_vec();
        flipped[index] ^= 1 << (index % 8);
        for bad in [flipped.into(), good.slice(..index)] {
            assert!(matches!(add(bad), Err(ParquetError::Foreign | ParquetError::Damaged)));
        }
    }
}

#[test]
fn a_footer_has_only_the_orders_and_bounds_that_every_reader_understands() {
    let has_bounds = |file: &Written| {
        let metadata = reader(file).metadata().clone();
        assert!(matches!(metadata.file_metadata().column_order(0), ColumnOrder::TYPE_DEFINED_ORDER(_)));
        (metadata.row_group(0).column(0).statistics().is_some(), bounds(file).is_some())
    };
    assert_eq!(has_bounds(&single("double", Values::Double(vec![2.5, 1.0]), 2)), (true, true));
    let with_nan = single("float", Values::Float(vec![2.5, f32::NAN]), 2);
    assert_eq!(has_bounds(&with_nan), (false, true));
    let id = single("uuid", Values::Fixed { data: vec![0x80; 16].into(), length: 16 }, 1);
    assert_eq!(has_bounds(&id), (false, false));
    assert_eq!(has_bounds(&merged(vec![leaf(1, "a", "uuid")], &[&id, &id]).unwrap()), (false, false));
    assert_eq!(rows(&merged(vec![leaf(1, "a", "float")], &[&with_nan]).unwrap()), rows(&with_nan));
}
