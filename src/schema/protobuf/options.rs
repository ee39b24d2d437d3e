//! Options, in whatever they are written.

use prost_reflect::prost_types::descriptor_proto::ExtensionRange;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FieldDescriptorProto,
    FileDescriptorProto, MethodDescriptorProto, OneofDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};

use super::constant::Constant;

/// Something that options can be written to.
pub(super) trait Optioned {
    fn options(&self) -> &[UninterpretedOption];
    /// Replaces all options.
    fn set_options(&mut self, options: Vec<UninterpretedOption>);
    /// Replaces the options that are not interpreted, and keeps the others.
    fn set_uninterpreted(&mut self, options: Vec<UninterpretedOption>);
}

macro_rules! optioned {
    ($($kind:ty),*) => {$(
        impl Optioned for $kind {
            fn options(&self) -> &[UninterpretedOption] {
                self.options.as_ref().map_or(&[], |options| &options.uninterpreted_option)
            }

            fn set_options(&mut self, options: Vec<UninterpretedOption>) {
                self.options = None;
                if !options.is_empty() {
                    self.options.get_or_insert_default().uninterpreted_option = options;
                }
            }

            fn set_uninterpreted(&mut self, options: Vec<UninterpretedOption>) {
                self.options.get_or_insert_default().uninterpreted_option = options;
            }
        }
    )*};
}

optioned!(
    FileDescriptorProto,
    DescriptorProto,
    FieldDescriptorProto,
    OneofDescriptorProto,
    ExtensionRange,
    EnumDescriptorProto,
    EnumValueDescriptorProto,
    ServiceDescriptorProto,
    MethodDescriptorProto
);

/// The name of an option, e.g. `(confluent.field_meta).doc`.
fn name(option: &UninterpretedOption) -> String {
    let parts = option.name.iter().map(|part| match part.is_extension {
        true => format!("({})", part.name_part),
        false => part.name_part.clone(),
    });
    parts.collect::<Vec<_>>().join(".")
}

/// What is set to what.
pub(super) enum Setting<'a> {
    Option(&'a UninterpretedOption),
    /// The default value and the name in JSON are no options, but are written like them.
    Other(&'static str, String),
}

impl Setting<'_> {
    /// The name by which settings are sorted.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Option(option) => name(option).replace(['(', ')'], ""),
            Self::Other(name, _) => (*name).to_owned(),
        }
    }

    /// The setting as it is written, e.g. `deprecated = true`, at this depth.
    pub(super) fn text(&self, depth: usize, normalized: bool) -> String {
        match self {
            Self::Other(name, value) => format!("{name} = {value}"),
            Self::Option(option) => {
                // That it has a value was checked with the limits.
                let value = Constant::of(option).unwrap_or(Constant::Word(String::new()));
                let value = if normalized { value.normalized() } else { value };
                format!("{} = {}", name(option), value.text(depth))
            }
        }
    }
}

/// Settings in brackets behind a field or a value, or nothing.
pub(super) fn brackets(mut settings: Vec<Setting>, depth: usize, normalized: bool) -> String {
    if normalized {
        settings.sort_by_cached_key(Setting::name);
    }
    match &settings[..] {
        [] => String::new(),
        [one] => format!(" [{}]", one.text(depth, normalized)),
        _ => {
            let indent = "  ".repeat(depth);
            let line = |one: &Setting| format!("{indent}  {}", one.text(depth + 1, normalized));
            let lines: Vec<_> = settings.iter().map(line).collect();
            format!(" [\n{}\n{indent}]", lines.join(",\n"))
        }
    }
}
