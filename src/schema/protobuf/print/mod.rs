//! A file as text, in the layout of Confluent's registry: clients compare texts, and those of a
//! registry that was moved here stay the same.
//!
//! - [`message`]: messages, enums and extensions; [`field`]: their fields; [`reserved`]: their
//!   reserved and extensible numbers
//! - [`page`]: lines, blocks in braces, and the empty lines between them

mod field;
mod message;
mod page;
mod reserved;

use prost_reflect::prost_types::{
    FileDescriptorProto, MethodDescriptorProto, ServiceDescriptorProto,
};

pub(super) use reserved::Places;

use super::constant::quoted;
use super::options::{Optioned, Setting};
use page::Page;

/// The text of a file whose options are not interpreted yet. `places` tells which reserved numbers
/// shared a statement.
pub(super) fn text(file: &FileDescriptorProto, places: &Places) -> String {
    print(file, places, false)
}

/// The text of a file whose parts are in their normal order.
pub(super) fn normalized(file: &FileDescriptorProto) -> String {
    print(file, &Places::default(), true)
}

fn print(file: &FileDescriptorProto, places: &Places, normalized: bool) -> String {
    let mut page = Page::new(normalized, file.syntax() != "proto3");
    if let Some(syntax) = &file.syntax {
        page.line(&format!("syntax = \"{syntax}\";"));
    }
    if !file.package().is_empty() {
        page.line(&format!("package {};", file.package()));
    }
    imports(&mut page, file);
    options(&mut page, file);
    if !file.message_type.is_empty() || !file.enum_type.is_empty() {
        page.section();
    }
    for (index, one) in message::written(&file.message_type, &file.extension) {
        message::message(&mut page, one, places, &[4, index]);
    }
    for (index, one) in file.enum_type.iter().enumerate() {
        message::enumeration(&mut page, one, places, &[5, index]);
    }
    message::extensions(&mut page, &file.extension, &file.message_type);
    if !file.service.is_empty() {
        page.section();
    }
    file.service.iter().for_each(|one| service(&mut page, one));
    page.text
}

fn imports(page: &mut Page, file: &FileDescriptorProto) {
    if !file.dependency.is_empty() {
        page.section();
    }
    let is_in = |list: &[i32], index| list.iter().any(|one| usize::try_from(*one) == Ok(index));
    for kind in ["", "public ", "weak "] {
        for (index, name) in file.dependency.iter().enumerate() {
            let of_this_kind = match (
                is_in(&file.public_dependency, index),
                is_in(&file.weak_dependency, index),
            ) {
                (true, _) => "public ",
                (_, true) => "weak ",
                _ => "",
            };
            if of_this_kind == kind {
                page.line(&format!("import {kind}{};", quoted(name.as_bytes())));
            }
        }
    }
}

/// A section of options, if there are any.
fn options(page: &mut Page, of: &impl Optioned) {
    if !of.options().is_empty() {
        page.section();
    }
    option_lines(page, of);
}

fn option_lines(page: &mut Page, of: &impl Optioned) {
    for option in of.options() {
        let text = Setting::Option(option).text(page.depth, page.normalized);
        page.line(&format!("option {text};"));
    }
}

fn service(page: &mut Page, service: &ServiceDescriptorProto) {
    page.block(&format!("service {}", service.name()), "}", |page| {
        options(page, service);
        if !service.method.is_empty() {
            page.section();
        }
        service.method.iter().for_each(|one| method(page, one));
    });
}

fn method(page: &mut Page, method: &MethodDescriptorProto) {
    let stream = |streams| if streams { "stream " } else { "" };
    let head = format!(
        "rpc {} ({}{}) returns ({}{})",
        method.name(),
        stream(method.client_streaming()),
        method.input_type(),
        stream(method.server_streaming()),
        method.output_type(),
    );
    if method.options().is_empty() {
        page.line(&format!("{head};"));
    } else {
        page.block(&head, "};", |page| options(page, method));
    }
}
