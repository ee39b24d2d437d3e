//! Files that import each other, with their names resolved.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::print::{self, Places};
use super::{known, limits, missing, names, settle};
use crate::Invalid;

/// The name of the file that is no reference. Clients of other registries know it by this name.
pub(super) const OWN: &str = "default";

const META: &str = "confluent/meta.proto";

/// A file as it was written: types by the names that the text has, options not interpreted.
pub(super) struct Source {
    pub(super) file: FileDescriptorProto,
    pub(super) places: Places,
}

/// All files that a schema needs.
#[derive(Clone, Default)]
pub(super) struct Files {
    pool: DescriptorPool,
    /// The files that come with the import of another one.
    public: BTreeMap<String, Vec<String>>,
}

impl Files {
    /// Adds a file that others import. It comes after those that it imports itself.
    pub(super) fn refer(&mut self, name: &str, text: &str) -> Result<(), Invalid> {
        if self.pool.get_file_by_name(name).is_some() || known::file(name).is_some() {
            return Ok(());
        }
        if name == OWN {
            return Err(Invalid(format!("no import can be named `{OWN}`")));
        }
        let mut file = self.read(text)?.file;
        file.name = Some(name.to_owned());
        self.bring_public(&mut file);
        self.add(&file, text).map(drop)
    }

    /// Adds a file that was read from this text.
    pub(super) fn add(
        &mut self,
        file: &FileDescriptorProto,
        text: &str,
    ) -> Result<FileDescriptor, Invalid> {
        let is_annotated = ["(confluent.", "(.confluent."].iter().any(|start| text.contains(start));
        if !is_annotated || file.dependency.iter().any(|import| import == META) {
            return self.resolve(file, None);
        }
        // Kafka Connect annotates decimals without this import.
        let mut file = file.clone();
        file.dependency.push(META.to_owned());
        self.resolve(&file, None)
    }

    /// Reads a text, or the base64 of a descriptor, which some clients send in its place.
    pub(super) fn read(&self, text: &str) -> Result<Source, Invalid> {
        let is_base64 = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
        if text.trim().is_empty() || !text.trim().bytes().all(is_base64) {
            return parse(text);
        }
        let neither = |error: &dyn std::fmt::Display| {
            Invalid(format!(
                "this is no .proto text, and no base64 of a FileDescriptorProto: {error}"
            ))
        };
        let bytes = BASE64_STANDARD.decode(text.trim()).map_err(|error| neither(&error))?;
        let file = FileDescriptorProto::decode(&bytes[..]).map_err(|error| neither(&error))?;
        parse(&self.write_out(file, bytes)?)
    }

    /// The text of a descriptor, whose options are known only by their numbers.
    fn write_out(
        &self,
        mut file: FileDescriptorProto,
        mut bytes: Vec<u8>,
    ) -> Result<String, Invalid> {
        file.name = Some(OWN.to_owned());
        let name = FileDescriptorProto { name: file.name.clone(), ..Default::default() };
        // Of two names the last one counts.
        bytes.extend(name.encode_to_vec());
        let resolved = self.clone().resolve(&file, Some(&bytes))?;
        file.syntax = file.syntax.filter(|syntax| !syntax.is_empty());
        settle::settle(&mut file, &resolved);
        settle::forget_usual_names(&mut file);
        Ok(print::text(&file, &Places::default()))
    }

    fn resolve(
        &mut self,
        file: &FileDescriptorProto,
        encoded: Option<&[u8]>,
    ) -> Result<FileDescriptor, Invalid> {
        limits::check_file(file)?;
        let mut missing = None;
        for import in &file.dependency {
            if let Err(error) = self.import(import)? {
                missing.get_or_insert(error);
            }
        }
        let added = match (encoded, &missing) {
            (Some(_), Some(missing)) => return Err(missing.clone()),
            (Some(bytes), None) => self.pool.decode_file_descriptor_proto(bytes),
            (None, Some(_)) => {
                let is_there = |import: &str| self.pool.get_file_by_name(import).is_some();
                let file = missing::leave_out(file, &self.pool, is_there);
                self.pool.add_file_descriptor_proto(file)
            }
            (None, None) => self.pool.add_file_descriptor_proto(file.clone()),
        };
        added.map_err(|error| match (names::fault(file, &error), missing) {
            (fault, None) => fault,
            // What is not defined may well be there.
            (fault, Some(missing)) => Invalid(format!("{missing}: {fault}")),
        })?;
        let resolved = self.pool.get_file_by_name(file.name());
        let resolved = resolved.ok_or_else(|| Invalid::new("the schema has no name"))?;
        limits::check_maps(&resolved)?;
        Ok(resolved)
    }

    /// Makes sure that a file is there that another one imports. The inner error is for a file that
    /// nobody knows.
    fn import(&mut self, name: &str) -> Result<Result<(), Invalid>, Invalid> {
        if self.pool.get_file_by_name(name).is_some() {
            return Ok(Ok(()));
        }
        match known::file(name) {
            Some(file) => self.resolve(&file, None).map(|_| Ok(())),
            None => {
                let message = format!("it imports `{name}`, which is not among its references");
                Ok(Err(Invalid(message)))
            }
        }
    }

    /// Lets a file pass on everything that its public imports pass on: the descriptors below look
    /// one import far.
    fn bring_public(&mut self, file: &mut FileDescriptorProto) {
        let direct = file.public_dependency.iter().filter_map(|index| {
            usize::try_from(*index).ok().and_then(|index| file.dependency.get(index))
        });
        let mut public: Vec<String> = direct.cloned().collect();
        for name in public.clone() {
            public.extend(self.public.get(&name).into_iter().flatten().cloned());
        }
        public.sort();
        public.dedup();
        for name in &public {
            let place = file.dependency.iter().position(|import| import == name);
            let place = place.unwrap_or_else(|| {
                file.dependency.push(name.clone());
                file.dependency.len() - 1
            });
            file.public_dependency.extend(i32::try_from(place));
        }
        file.public_dependency.sort_unstable();
        file.public_dependency.dedup();
        self.public.insert(file.name().to_owned(), public);
    }
}

fn parse(text: &str) -> Result<Source, Invalid> {
    limits::check_text(text)?;
    let mut file = protox_parse::parse(OWN, text).map_err(|error| {
        let Some(span) = error.span() else { return Invalid::new(&error) };
        let before = text.get(..span.start).unwrap_or(text);
        let line = before.matches('\n').count() + 1;
        let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        Invalid(format!("line {line}, column {column}: {error}"))
    })?;
    let places = Places::of(file.source_code_info.take().as_ref());
    if places.has_syntax() {
        file.syntax.get_or_insert_with(|| "proto2".to_owned());
    }
    Ok(Source { file, places })
}
