//! Imports that are not there. A schema can do without them if only its options need them: options
//! mean nothing to records. Registries that do not resolve options never asked for these imports.

use std::collections::BTreeSet;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};

use super::options::Optioned;

/// The file without the imports that `is_there` does not find, and without the options that need
/// them.
pub(super) fn leave_out(
    file: &FileDescriptorProto,
    pool: &DescriptorPool,
    is_there: impl Fn(&str) -> bool,
) -> FileDescriptorProto {
    let mut file = file.clone();
    let before = std::mem::take(&mut file.dependency);
    file.dependency = before.iter().filter(|import| is_there(import)).cloned().collect();
    let moved = |place: &i32| {
        let import = before.get(usize::try_from(*place).ok()?)?;
        let place = file.dependency.iter().position(|kept| kept == import)?;
        i32::try_from(place).ok()
    };
    file.public_dependency = file.public_dependency.iter().filter_map(moved).collect();
    file.weak_dependency = file.weak_dependency.iter().filter_map(moved).collect();

    let mut extensions: BTreeSet<String> =
        pool.all_extensions().map(|extension| extension.full_name().to_owned()).collect();
    add_names(&mut extensions, file.package(), &file.extension);
    for message in &file.message_type {
        add_names_within(&mut extensions, file.package(), message);
    }
    let mut cleaner = Cleaner { extensions };
    cleaner.clean(&mut file);
    file.message_type.iter_mut().for_each(|message| cleaner.message(message));
    file.enum_type.iter_mut().for_each(|one| cleaner.enumeration(one));
    cleaner.all(&mut file.extension);
    for service in &mut file.service {
        cleaner.clean(service);
        cleaner.all(&mut service.method);
    }
    file
}

fn add_names(names: &mut BTreeSet<String>, scope: &str, extensions: &[FieldDescriptorProto]) {
    names.extend(extensions.iter().map(|extension| format!("{scope}.{}", extension.name())));
}

fn add_names_within(names: &mut BTreeSet<String>, scope: &str, message: &DescriptorProto) {
    let scope = format!("{scope}.{}", message.name());
    add_names(names, &scope, &message.extension);
    message.nested_type.iter().for_each(|nested| add_names_within(names, &scope, nested));
}

/// True if a name, which may lack the beginning, means the extension with this full name.
pub(super) fn is_meant(full_name: &str, name: &str) -> bool {
    let name = name.trim_start_matches('.');
    full_name.strip_suffix(name).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

/// Removes the options whose extensions nobody defines.
struct Cleaner {
    extensions: BTreeSet<String>,
}

impl Cleaner {
    fn is_defined(&self, option: &UninterpretedOption) -> bool {
        option.name.iter().filter(|part| part.is_extension).all(|part| {
            self.extensions.iter().any(|full_name| is_meant(full_name, &part.name_part))
        })
    }

    fn clean(&mut self, of: &mut impl Optioned) {
        if of.options().iter().all(|option| self.is_defined(option)) {
            return;
        }
        let kept = of.options().iter().filter(|option| self.is_defined(option)).cloned().collect();
        of.set_uninterpreted(kept);
    }

    fn all(&mut self, of: &mut [impl Optioned]) {
        of.iter_mut().for_each(|one| self.clean(one));
    }

    fn message(&mut self, message: &mut DescriptorProto) {
        self.clean(message);
        self.all(&mut message.field);
        self.all(&mut message.extension);
        self.all(&mut message.oneof_decl);
        self.all(&mut message.extension_range);
        message.enum_type.iter_mut().for_each(|one| self.enumeration(one));
        message.nested_type.iter_mut().for_each(|nested| self.message(nested));
    }

    fn enumeration(&mut self, one: &mut EnumDescriptorProto) {
        self.clean(one);
        self.all(&mut one.value);
    }
}
