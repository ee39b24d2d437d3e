//! Input that was made to do harm: it is refused, soon and without much memory.

use super::{ROLES, Schema, fault, field, record, reference, schema};

#[test]
fn schemas_that_are_nested_too_deeply_are_refused() {
    let mut text = r#""int""#.to_owned();
    for index in 0..10_000 {
        let fields = format!(r#"[{{"name":"f","type":{text}}}]"#);
        text = format!(r#"{{"type":"record","name":"R{index}","fields":{fields}}}"#);
        if index == 30 {
            schema(&text);
        }
        if text.len() > 200_000 {
            break;
        }
    }
    assert!(fault(Schema::parse(&text, &[])).contains("recursion limit"));
}

#[test]
fn long_chains_of_named_types_are_compared() {
    const COUNT: usize = 5_000;
    let chain = |end: &str| {
        let record = |index: usize| {
            let next = if index == 0 { end.to_owned() } else { format!("R{}", index - 1) };
            let text = format!(
                r#"{{"type":"record","name":"R{index}","fields":[{{"name":"f","type":"{next}"}}]}}"#
            );
            reference("R", &text)
        };
        Schema::parse(r#""R4999""#, &(0..COUNT).map(record).collect::<Vec<_>>()).unwrap()
    };
    let (ints, texts) = (chain("int"), chain("string"));
    assert_eq!(ints.cannot_read(&ints, ROLES), []);
    let differences = texts.cannot_read(&ints, ROLES);
    assert_eq!(differences.len(), 1);
    assert!(differences[0].message.starts_with("field `….f.f.f"), "{}", differences[0].message);
    assert!(fault(ints.decode(&[0])).contains("levels deep"));
}

#[test]
fn large_unions_are_compared_or_reported_as_too_large() {
    let branches = |count: usize| {
        let branch = |index| format!(r#"{{"type":"enum","name":"n{index}.E","symbols":["A"]}}"#);
        schema(&format!("[{}]", (0..count).map(branch).collect::<Vec<_>>().join(",")))
    };
    assert_eq!(branches(200).cannot_read(&branches(200), ROLES), []);
    let large = branches(5_000);
    assert_eq!(large.cannot_read(&large, ROLES)[0].kind, "COMPARISON_TOO_LARGE");
}

#[test]
fn default_that_takes_exponential_time_to_check_is_refused() {
    // Each level of the default can belong to two records, which both have two for the next level.
    let records = r#"["null",{"type":"record","name":"A","fields":[{"name":"f","type":["null","A",
        {"type":"record","name":"B","fields":[{"name":"f","type":["null","A","B"]}]}]}]},"B"]"#;
    let default = format!("{}1{}", "{\"f\":".repeat(60), "}".repeat(60));
    let text = record(&format!(r#"{{"name":"f","type":{records},"default":{default}}}"#));
    assert!(fault(Schema::parse(&text, &[])).contains("too complicated"));
}

#[test]
fn endless_or_huge_defaults_fail_to_encode() {
    let endless = schema(&record(r#"{"name":"f","type":"R","default":{}}"#));
    assert!(fault(endless.encode("{}")).contains("levels deep"));
    // Thirty records, each with two of the next by default.
    let mut text = r#"{"type":"record","name":"R0","fields":[]}"#.to_owned();
    let mut references = vec![reference("0", &text)];
    for index in 1..30 {
        let fields = ["a", "b"]
            .map(|name| format!(r#"{{"name":"{name}","type":"R{}","default":{{}}}}"#, index - 1));
        text = format!(r#"{{"type":"record","name":"R{index}","fields":[{}]}}"#, fields.join(","));
        references.push(reference(&index.to_string(), &text));
    }
    let doubling = Schema::parse(r#""R29""#, &references).unwrap();
    assert!(fault(doubling.encode("{}")).contains("far too large"));
    let long = "x".repeat(100_000);
    let long = schema(&format!(
        r#"{{"type":"array","items":{}}}"#,
        record(&format!(r#"{{"name":"f","type":"string","default":"{long}"}}"#))
    ));
    assert!(
        fault(long.encode(&format!("[{{}}{}]", ",{}".repeat(100_000)))).contains("far too large")
    );
}

#[test]
fn counts_and_lengths_beyond_the_input_fail_to_decode() {
    /// 2^60 as a count.
    const MANY: [u8; 9] = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20];
    let empty = r#"{"type":"record","name":"E","fields":[]}"#;
    for (item, sentence) in [
        (r#""null""#, "far more values"),
        (empty, "far more values"),
        (r#"{"type":"fixed","name":"F","size":0}"#, "far more values"),
        (r#""int""#, "ends too early"),
        (r#"{"type":"array","items":"null"}"#, "ends too early"),
    ] {
        let array = schema(&field(&format!(r#"{{"type":"array","items":{item}}}"#)));
        assert!(fault(array.decode(&MANY)).contains(sentence), "{item}");
    }
    let lengths = [r#""string""#, r#""bytes""#, r#"{"type":"map","values":"null"}"#];
    for kind in lengths {
        let message = fault(schema(&field(kind)).decode(&[&MANY[..], &MANY[..]].concat()));
        assert!(message.contains("ends too early"), "{kind}: {message}");
    }
    let huge = schema(&field(r#"{"type":"fixed","name":"F","size":2147483647}"#));
    assert!(fault(huge.decode(&[0; 10])).contains("ends too early"));
}

#[test]
fn record_nesting_depth_is_limited() {
    let list = schema(&record(r#"{"name":"next","type":["null","R"]}"#));
    assert!(fault(list.decode(&[2; 1_000_000])).contains("more than 127 levels deep"));
    let endless = schema(&field(r#""R""#));
    assert!(fault(endless.decode(&[])).contains("levels deep"));
    let json = format!("{}null{}", r#"{"next":"#.repeat(100_000), "}".repeat(100_000));
    assert!(fault(list.encode(&json)).contains("recursion limit"));
}

#[test]
fn circular_references_are_refused() {
    let one =
        reference("one", r#"{"type":"record","name":"A","fields":[{"name":"b","type":"B"}]}"#);
    let two =
        reference("two", r#"{"type":"record","name":"B","fields":[{"name":"a","type":"A"}]}"#);
    let message = fault(Schema::parse(r#""A""#, &[one, two]));
    assert!(
        message.starts_with("reference `one`: field `b`: the type `B` is not known"),
        "{message}"
    );
}
