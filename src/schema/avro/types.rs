//! The types of a schema. They lie in one list and refer to each other by their places in it, since
//! a type may contain itself.

use std::collections::BTreeMap;

use super::name::Name;
use crate::calendar::{Temporal, Unit};
use crate::decimal::MAX_DIGITS;
use crate::document::Document;

/// The place of a type in the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeId(usize);

/// All types that a schema and its references define.
#[derive(Debug, Clone)]
pub struct Types(Vec<Type>);

/// Attributes that the language does not know, in their order. A logical type is among them.
pub type Properties = Vec<(String, Document)>;

#[derive(Debug, Clone)]
pub struct Type {
    pub kind: Kind,
    pub properties: Properties,
    pub logical: Option<Logical>,
}

#[derive(Debug, Clone)]
pub enum Kind {
    Primitive(Primitive),
    Array(TypeId),
    Map(TypeId),
    Union(Vec<TypeId>),
    Record(Box<Record>),
    Enum(Box<Symbols>),
    Fixed(Box<Fixed>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Primitive {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,
}

/// A logical type: what a type's values mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Logical {
    Temporal(Temporal),
    Decimal {
        precision: usize,
        scale: i32,
    },
    /// Each value has its own scale.
    BigDecimal,
    Uuid,
    Duration,
}

/// What all types with a name have.
#[derive(Debug, Clone)]
pub struct Named {
    pub name: Name,
    pub doc: Option<String>,
    /// As they are written: those without a dot lie in the type's own namespace.
    pub aliases: Vec<String>,
}

#[derive(Debug, Clone)]
pub struct Record {
    pub named: Named,
    /// Written as `error`, which only Avro's protocols tell apart from a record.
    pub is_error: bool,
    pub fields: Vec<Field>,
    /// The places of the fields by name.
    pub positions: BTreeMap<String, usize>,
    /// How many fields have no default.
    pub required: usize,
}

#[derive(Debug, Clone)]
pub struct Field {
    pub name: String,
    pub type_id: TypeId,
    pub doc: Option<String>,
    pub default: Option<Document>,
    /// How records are sorted by this field, unless in ascending order.
    pub order: Option<&'static str>,
    pub aliases: Vec<String>,
    pub properties: Properties,
}

/// An enum.
#[derive(Debug, Clone)]
pub struct Symbols {
    pub named: Named,
    pub symbols: Vec<String>,
    /// The places of the symbols by name.
    pub positions: BTreeMap<String, usize>,
    /// What a reader takes for a symbol that it does not know.
    pub default: Option<String>,
}

#[derive(Debug, Clone)]
pub struct Fixed {
    pub named: Named,
    pub size_bytes: usize,
}

impl Type {
    fn new(kind: Kind, properties: Properties) -> Type {
        Type { logical: Logical::of(&kind, &properties), kind, properties }
    }
}

impl Logical {
    /// None also for a logical type that is unknown or invalid: Avro says to ignore those.
    fn of(kind: &Kind, properties: &Properties) -> Option<Logical> {
        use Primitive::{Bytes, Int, Long};
        use Temporal::{Date, LocalTimestamp, Time, Timestamp};
        use Unit::{Micros, Millis, Nanos};
        let get = |key: &str| properties.iter().find(|(name, _)| name == key).map(|(_, it)| it);
        let number =
            |value: &Document| if let Document::Number(it) = value { it.as_i64() } else { None };
        let name = get("logicalType").or_else(|| get("connect.name"))?.as_str()?;
        // Debezium names its times only in `connect.name`.
        let name = name.strip_prefix("io.debezium.time.").unwrap_or(name);
        let temporal = match (name, kind) {
            ("decimal", Kind::Primitive(Bytes) | Kind::Fixed(_)) => {
                let precision = number(get("precision")?)?;
                let scale = get("scale").map_or(Some(0), number)?;
                let is_valid =
                    precision > 0 && (0..=precision.min(MAX_DIGITS as i64)).contains(&scale);
                let (precision, scale) = (precision.try_into().ok()?, scale.try_into().ok()?);
                return is_valid.then_some(Logical::Decimal { precision, scale });
            }
            ("big-decimal", Kind::Primitive(Bytes)) => return Some(Logical::BigDecimal),
            ("uuid", Kind::Primitive(Primitive::String)) => return Some(Logical::Uuid),
            ("uuid", Kind::Fixed(it)) if it.size_bytes == 16 => return Some(Logical::Uuid),
            ("duration", Kind::Fixed(it)) if it.size_bytes == 12 => return Some(Logical::Duration),
            ("date" | "Date", Kind::Primitive(Int)) => Date,
            ("time-millis" | "Time", Kind::Primitive(Int)) => Time(Millis),
            ("time-micros" | "MicroTime", Kind::Primitive(Long)) => Time(Micros),
            ("NanoTime", Kind::Primitive(Long)) => Time(Nanos),
            ("timestamp-millis", Kind::Primitive(Long)) => Timestamp(Millis),
            ("timestamp-micros", Kind::Primitive(Long)) => Timestamp(Micros),
            ("timestamp-nanos", Kind::Primitive(Long)) => Timestamp(Nanos),
            ("local-timestamp-millis" | "Timestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Millis)
            }
            ("local-timestamp-micros" | "MicroTimestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Micros)
            }
            ("local-timestamp-nanos" | "NanoTimestamp", Kind::Primitive(Long)) => {
                LocalTimestamp(Nanos)
            }
            _ => return None,
        };
        Some(Logical::Temporal(temporal))
    }
}

impl Primitive {
    const ALL: [Self; 8] = [
        Self::Null,
        Self::Boolean,
        Self::Int,
        Self::Long,
        Self::Float,
        Self::Double,
        Self::Bytes,
        Self::String,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Self::Null => "null",
            Self::Boolean => "boolean",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Bytes => "bytes",
            Self::String => "string",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|primitive| primitive.name() == name)
    }
}

impl Record {
    pub fn field(&self, name: &str) -> Option<&Field> {
        self.positions.get(name).map(|position| &self.fields[*position])
    }

    /// True if an object has every field that has no default.
    pub fn is_covered_by(&self, members: &[(String, Document)]) -> bool {
        let is_required = |name| self.field(name).is_some_and(|field| field.default.is_none());
        members.iter().filter(|(name, _)| is_required(name)).count() == self.required
    }
}

impl Kind {
    /// The name, the documentation and the aliases, if this is a type with a name.
    pub fn named(&self) -> Option<&Named> {
        match self {
            Self::Record(record) => Some(&record.named),
            Self::Enum(symbols) => Some(&symbols.named),
            Self::Fixed(fixed) => Some(&fixed.named),
            Self::Primitive(_) | Self::Array(_) | Self::Map(_) | Self::Union(_) => None,
        }
    }

    /// The name by which a union's branch is known.
    pub fn label(&self) -> &str {
        match self {
            Self::Primitive(primitive) => primitive.name(),
            Self::Array(_) => "array",
            Self::Map(_) => "map",
            Self::Union(_) => "union",
            Self::Record(record) => record.named.name.full(),
            Self::Enum(symbols) => symbols.named.name.full(),
            Self::Fixed(fixed) => fixed.named.name.full(),
        }
    }
}

impl Types {
    /// Begins with the primitive types, so that a schema needs each of them only once.
    pub fn new() -> Self {
        let primitive = |primitive| Type::new(Kind::Primitive(primitive), vec![]);
        Self(Primitive::ALL.map(primitive).into())
    }

    /// A primitive type without properties.
    pub fn primitive(primitive: Primitive) -> TypeId {
        TypeId(primitive as usize)
    }

    pub fn add(&mut self, kind: Kind, properties: Properties) -> TypeId {
        self.0.push(Type::new(kind, properties));
        TypeId(self.0.len() - 1)
    }

    pub fn replace(&mut self, id: TypeId, kind: Kind, properties: Properties) {
        self.0[id.0] = Type::new(kind, properties);
    }

    pub fn get(&self, id: TypeId) -> &Type {
        &self.0[id.0]
    }

    pub fn kind(&self, id: TypeId) -> &Kind {
        &self.get(id).kind
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The types behind the first `count`.
    pub fn added_since(&self, count: usize) -> &[Type] {
        &self.0[count..]
    }
}
