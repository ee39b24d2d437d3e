//! `message!` declares messages in the terms of Kafka's specification.

/// Declares messages. Each field states the versions that have it, and then, if needed:
///
/// - its tag (KIP-482),
/// - the versions in which it may be null (by default an `Option` may be null in all its versions),
/// - `ignorable`, if its value may be dropped in a version that lacks the field, or `emptied`, if null becomes
///   empty in a version that has no null,
/// - its default.
///
/// ```text
/// message! {
///     /// Asks for an example.
///     pub request ExampleRequest: ApiKey::Example, (0..=3, flexible 2) => ExampleResponse {
///         /// The example's name.
///         name: Str [0..];
///         limit: i32 [1..; ignorable] = -1;
///         cluster_id: Option<Str> [3.., tag 0];
///         topics: Option<Vec<ExampleTopic>> [0.., nullable 1..];
///     }
///
///     pub struct ExampleTopic { index: i32 [0..]; }
///     pub message ExampleResponse (flexible 2) { error_code: i16 [0..]; }
/// }
/// ```
///
/// A `struct` is part of a message; a `message` stands alone (a response, a stored record); a
/// `request` is a message that belongs to an API. All fields are public.
#[macro_export]
macro_rules! message {
    () => {};

    ($(#[$meta:meta])* pub struct $name:ident { $($body:tt)* } $($rest:tt)*) => {
        $crate::message!(@declare [$(#[$meta])*] $name { $($body)* });
        $crate::message!($($rest)*);
    };

    ($(#[$meta:meta])* pub message $name:ident (flexible $flexible:expr) { $($body:tt)* } $($rest:tt)*) => {
        $crate::message!(@declare [$(#[$meta])*] $name { $($body)* });
        $crate::message!(@message $name $flexible);
        $crate::message!($($rest)*);
    };

    ($(#[$meta:meta])* pub request $name:ident : $api:expr , ($versions:expr, flexible $flexible:expr)
        => $response:ty { $($body:tt)* } $($rest:tt)*) => {
        $crate::message!(@declare [$(#[$meta])*] $name { $($body)* });
        $crate::message!(@message $name $flexible);
        impl $crate::codec::Request for $name {
            const API: $crate::ApiKey = $api;
            const VERSIONS: std::ops::RangeInclusive<i16> = $versions;
            const FLEXIBLE: i16 = $flexible;
            type Response = $response;
        }
        $crate::message!($($rest)*);
    };

    (@message $name:ident $flexible:expr) => {
        impl $crate::codec::Message for $name {
            fn encode(
                &self,
                writer: &mut $crate::codec::Writer,
                version: i16,
            ) -> Result<(), $crate::codec::EncodeError> {
                let form = $crate::codec::Form { version, flexible: version >= $flexible };
                $crate::codec::Field::write(self, writer, form)
            }

            fn decode(
                reader: &mut $crate::codec::Reader,
                version: i16,
            ) -> Result<Self, $crate::codec::DecodeError> {
                let form = $crate::codec::Form { version, flexible: version >= $flexible };
                $crate::codec::Field::read(reader, form)
            }

            fn failure(code: i16) -> Option<Self> {
                let mut message = Self::default();
                let has_code = $crate::codec::Field::set_error_code(&mut message, code);
                has_code.then_some(message)
            }

            fn sample(draw: $crate::codec::Draw<'_>, version: i16) -> Self {
                let form = $crate::codec::Form { version, flexible: version >= $flexible };
                $crate::codec::Field::sample(draw, form)
            }
        }
    };

    (@declare [$($meta:tt)*] $name:ident {
        $($(#[$about:meta])* $field:ident : $type:ty
            [$versions:expr $(, tag $tag:literal)? $(, nullable $nullable:expr)? $(; $flag:ident)?] $(= $default:expr)? ;)*
    }) => {
        $($meta)*
        #[derive(Debug, Clone, PartialEq)]
        pub struct $name {
            $($(#[$about])* pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $crate::message!(@default $($default)?),)* }
            }
        }

        impl $crate::codec::Field for $name {
            #[allow(unused_mut)]
            fn min_size(form: $crate::codec::Form) -> usize {
                let mut size = usize::from(form.flexible);
                $($crate::message!(@min_size size, form, [$versions], $type $(, tag $tag)?);)*
                size
            }

            #[allow(unused_mut, unused_variables)]
            fn read(
                reader: &mut $crate::codec::Reader,
                form: $crate::codec::Form,
            ) -> Result<Self, $crate::codec::DecodeError> {
                let mut message = Self::default();
                $($crate::message!(@read message.$field, reader, form, [$versions]
                    $(, tag $tag)? $(, nullable $nullable)?);)*
                $($crate::message!(@throttle reader, message.$field, $field);)*
                if form.flexible {
                    $crate::codec::read_tagged_fields(reader, |tag, reader| {
                        $($(if tag == $tag && ($versions).contains(&form.version) {
                            message.$field = $crate::codec::Field::read(reader, form)?;
                            return Ok(true);
                        })?)*
                        Ok(false)
                    })?;
                }
                Ok(message)
            }

            #[allow(unused_mut, unused_variables)]
            fn write(
                &self,
                writer: &mut $crate::codec::Writer,
                form: $crate::codec::Form,
            ) -> Result<(), $crate::codec::EncodeError> {
                let mut tagged = $crate::codec::TaggedFields::new();
                $(if ($versions).contains(&form.version) {
                    $crate::message!(@write self.$field, writer, form, tagged,
                        $crate::message!(@default $($default)?), $type
                        $(, tag $tag)? $(, nullable $nullable)? $(; $flag)?);
                    $crate::message!(@error writer, self.$field, $field);
                } else {
                    $crate::message!(@dropped self.$field, form, stringify!($field),
                        $crate::message!(@default $($default)?), $type $(, $flag)?);
                })*
                if form.flexible {
                    $crate::codec::write_tagged_fields(writer, tagged)?;
                }
                Ok(())
            }

            #[allow(unused_variables)]
            fn set_error_code(&mut self, code: i16) -> bool {
                [$($crate::message!(@set_error self.$field, code, $field),)*].contains(&true)
            }

            #[allow(unused_variables)]
            fn sample(
                draw: $crate::codec::Draw<'_>,
                form: $crate::codec::Form,
            ) -> Self {
                Self {
                    $($field: if ($versions).contains(&form.version) {
                        $crate::message!(@sample draw, form, $type $(, nullable $nullable)?)
                    } else {
                        $crate::message!(@default $($default)?)
                    },)*
                }
            }
        }

        impl $crate::codec::Structure for $name {}
    };

    (@default) => { Default::default() };
    (@default $default:expr) => { $default };

    (@min_size $size:ident, $form:ident, [$versions:expr], $type:ty, tag $tag:literal) => {};
    (@min_size $size:ident, $form:ident, [$versions:expr], $type:ty) => {
        if ($versions).contains(&$form.version) {
            $size += <$type as $crate::codec::Field>::min_size($form);
        }
    };

    (@sample $draw:ident, $form:ident, $type:ty) => {
        <$type as $crate::codec::Field>::sample($draw, $form)
    };
    (@sample $draw:ident, $form:ident, $type:ty, nullable $nullable:expr) => {
        if ($nullable).contains(&$form.version) {
            <$type as $crate::codec::Field>::sample($draw, $form)
        } else {
            $crate::codec::sample_present($draw, $form)
        }
    };

    (@read $place:expr, $reader:ident, $form:ident, [$versions:expr], tag $tag:literal) => {};
    (@read $place:expr, $reader:ident, $form:ident, [$versions:expr], nullable $nullable:expr) => {
        if ($versions).contains(&$form.version) {
            $place = if ($nullable).contains(&$form.version) {
                $crate::codec::Field::read($reader, $form)?
            } else {
                $crate::codec::read_present($reader, $form)?
            };
        }
    };
    (@read $place:expr, $reader:ident, $form:ident, [$versions:expr]) => {
        if ($versions).contains(&$form.version) {
            $place = $crate::codec::Field::read($reader, $form)?;
        }
    };

    (@write $place:expr, $writer:ident, $form:ident, $tagged:ident, $default:expr, $type:ty, tag $tag:literal $(; $flag:ident)?) => {{
        let default: $type = $default;
        if $place != default {
            let mut value = $crate::codec::Writer::new();
            $crate::codec::Field::write(&$place, &mut value, $form)?;
            $tagged.push(($tag, value));
        }
    }};
    (@write $place:expr, $writer:ident, $form:ident, $tagged:ident, $default:expr, $type:ty $(; $flag:ident)?) => {
        $crate::codec::Field::write(&$place, $writer, $form)?;
    };

    (@write $place:expr, $writer:ident, $form:ident, $tagged:ident, $default:expr, $type:ty, nullable $nullable:expr; emptied) => {
        if ($nullable).contains(&$form.version) {
            $crate::codec::Field::write(&$place, $writer, $form)?;
        } else {
            $crate::codec::write_emptied(&$place, $writer, $form)?;
        }
    };
    (@write $place:expr, $writer:ident, $form:ident, $tagged:ident, $default:expr, $type:ty, nullable $nullable:expr $(; $flag:ident)?) => {
        if ($nullable).contains(&$form.version) {
            $crate::codec::Field::write(&$place, $writer, $form)?;
        } else {
            $crate::codec::write_present(&$place, $writer, $form, stringify!($place))?;
        }
    };

    (@set_error $place:expr, $code:ident, error_code) => {{
        $place = $code;
        true
    }};
    (@set_error $place:expr, $code:ident, $other:ident) => { false };

    // In all of Kafka's messages fields of these names hold error codes.
    (@error $writer:ident, $place:expr, error_code) => { $writer.note_error($place); };
    (@error $writer:ident, $place:expr, partition_error_code) => { $writer.note_error($place); };
    (@error $writer:ident, $place:expr, throttle_time_ms) => { $writer.note_throttle_time(); };
    (@error $writer:ident, $place:expr, $other:ident) => {};

    (@throttle $reader:ident, $place:expr, throttle_time_ms) => { $reader.note_throttle_time($place); };
    (@throttle $reader:ident, $place:expr, $other:ident) => {};

    (@dropped $place:expr, $form:ident, $name:expr, $default:expr, $type:ty, ignorable) => {};
    (@dropped $place:expr, $form:ident, $name:expr, $default:expr, $type:ty, emptied) => {
        $crate::message!(@dropped $place, $form, $name, $default, $type);
    };
    (@dropped $place:expr, $form:ident, $name:expr, $default:expr, $type:ty) => {{
        let default: $type = $default;
        if $place != default {
            return Err($crate::codec::EncodeError::NotInVersion {
                field: $name,
                version: $form.version,
            });
        }
    }};
}
