//! The messages of released versions (`released.txt`). Data directories are full of them, and nodes of those versions
//! send and read them, so they never change.

use crate::source::Source;

/// The name of each message, and its fields. Two modules may have messages of the same name.
type Messages = Vec<(String, Vec<String>)>;

/// Returns all messages that are Ottla's own: those that it stores, and those of its own APIs. Kafka's are held against
/// Kafka's definitions.
fn declared(sources: &[Source]) -> Messages {
    let is_own = |source: &&Source| !source.is_in("protocol") || source.is_in("protocol/own");
    let mut messages = Messages::new();
    for source in sources.iter().filter(is_own) {
        for block in source.shipped.split("message! {").skip(1) {
            // A message ends with the first brace, the block with one that follows another.
            for message in block.split('}').take_while(|message| !message.trim().is_empty()) {
                let text = message.split_whitespace().collect::<Vec<_>>().join(" ");
                let Some((head, body)) = text.split_once(" {") else { continue };
                // The versions of a request may become more.
                let head = head.split(": ").next().unwrap_or(head).trim_start_matches("pub ");
                messages.push((head.to_owned(), fields(body)));
            }
        }
    }
    messages.sort();
    messages
}

fn fields(body: &str) -> Vec<String> {
    let mut is_in_brackets = false;
    let is_end = |letter: char| {
        is_in_brackets = (is_in_brackets || letter == '[') && letter != ']';
        letter == ';' && !is_in_brackets
    };
    // What may be dropped is only a matter of versions that lack the field.
    let fields = body.split(is_end).map(|field| field.trim().replace("; ignorable", ""));
    fields.filter(|field| !field.is_empty()).collect()
}

fn released(text: &str) -> Messages {
    let mut messages = Messages::new();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("    ") {
            Some(field) => messages.last_mut().unwrap().1.push(field.to_owned()),
            None => messages.push((line.to_owned(), Vec::new())),
        }
    }
    messages
}

/// Returns what is wrong with today's messages. A new field is fine if it has a tag: older nodes skip it.
pub fn changes(text: &str, sources: &[Source]) -> Vec<String> {
    let today = declared(sources);
    let is_kept = |head: &str, fields: &[String]| {
        today.iter().filter(|(name, _)| name == head).any(|(_, now)| {
            let known = |field: &&String| fields.contains(field) || !field.contains(", tag ");
            now.iter().filter(known).eq(fields)
        })
    };
    let changed = released(text).into_iter().filter(|(head, fields)| !is_kept(head, fields));
    changed
        .map(|(head, fields)| {
            format!(
                "{head} is not as it was released; a new field needs a tag. It had: {fields:#?}"
            )
        })
        .collect()
}

#[test]
fn only_what_older_nodes_skip_may_be_new() {
    let text = "# a comment\nmessage A (flexible 0)\n    a: i32 [0..]\n    b: i64 [0.., tag 0] = -1\n\
         message A (flexible 0)\n    z: i8 [1..]\nrequest B\n    a: i8 [0..]\n";
    let other = "message! { message A (flexible 0) { z: i8 [1..; ignorable]; } \
         pub request B: ApiKey::B, (0..=1, flexible 0) => C { a: i8 [0..]; } }";
    for (fields, is_fine) in [
        ("a: i32 [0..]; b: i64 [0.., tag 0] = -1;", true),
        ("/// New.\n c: i8 [0.., tag 1]; a: i32 [0..]; b: i64 [0.., tag 0] = -1;", true),
        ("a: i32 [0..]; b: i64 [0.., tag 0] = -1; c: i8 [0..];", false),
        ("a: i32 [0..]; b: i64 [0.., tag 0] = -1; c: i8 [1..];", false),
        ("a: i32 [0..];", false),
        ("b: i64 [0.., tag 0] = -1; a: i32 [0..];", false),
        ("a: i64 [0..]; b: i64 [0.., tag 0] = -1;", false),
    ] {
        let source = format!("crate::message! {{ pub message A (flexible 0) {{ {fields} }} }}");
        let sources = [Source::new("log/a.rs", &source), Source::new("protocol/own/b.rs", other)];
        let found = changes(text, &sources);
        assert_eq!(found.is_empty(), is_fine, "{fields}: {found:?}");
    }
    assert_eq!(changes(text, &[]).len(), 3, "they are gone");
}

/// Prints the messages as `released.txt` has them, for the next release.
#[test]
#[ignore = "prints what a release has to add"]
fn print() {
    for (head, fields) in declared(&crate::read_folder("src")) {
        println!("{head}");
        fields.iter().for_each(|field| println!("    {field}"));
    }
}
