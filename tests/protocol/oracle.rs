//! Checks every message and version that `kafka-protocol` knows. It has to read what we write and
//! write it again byte for byte; we have to read the same message.

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages as theirs;
use kafka_protocol::protocol::{Decodable, Encodable, Message as TheirMessage};

use ottla::protocol::messages as ours;
use ottla::protocol::{DecodeError, EncodeError, Message, Request, Writer};

use crate::draw;

const SEEDS: u64 = 40;

fn check<Ours: Message, Theirs: Encodable + Decodable + std::fmt::Debug>(version: i16) {
    let own = regex::Regex::new(r#"unknown_tagged_fields: \{(1\d{4}: b"([^"\\]|\\.)*"(, )?)*\}"#);
    let own = own.expect("an expression");
    for seed in 0..SEEDS {
        let name = std::any::type_name::<Ours>();
        let about = format!("{name} version {version} seed {seed}");
        let message = Ours::sample(&mut draw(seed), version);
        let mut writer = Writer::new();
        message.encode(&mut writer, version).unwrap_or_else(|e| panic!("{about}: {e}"));
        let bytes = writer.into_bytes();

        let mut rest = bytes.clone();
        let read = Theirs::decode(&mut rest, version)
            .unwrap_or_else(|e| panic!("{about}: the oracle cannot read {message:?}: {e}"));
        assert!(rest.is_empty(), "{about}: the oracle leaves {} bytes", rest.len());
        // The oracle keeps tags that it does not know and writes them again. From 10000 on they are
        // Ottla's own.
        let read_as = format!("{read:?}");
        let kept = own.replace_all(&read_as, "");
        assert!(
            !kept.contains("unknown_tagged_fields"),
            "{about}: a tag is not the oracle's: {kept}"
        );
        let mut again = BytesMut::new();
        read.encode(&mut again, version).unwrap_or_else(|e| panic!("{about}: {e}"));
        assert_eq!(again.freeze(), bytes, "{about}: {message:?}");

        assert_eq!(Ours::decode_all(bytes, version).as_ref(), Ok(&message), "{about}");
    }
}

/// The oracle reads a message in its latest version and writes it in an earlier one. We read that
/// and write it again: a tagged field that we do not know would be lost.
fn check_rewritten<Ours: Message, Theirs: Encodable + Decodable>(latest: i16, version: i16) {
    for seed in 0..SEEDS {
        let about = format!("{} {version} of {latest} seed {seed}", std::any::type_name::<Ours>());
        let mut writer = Writer::new();
        Ours::sample(&mut draw(seed), latest).encode(&mut writer, latest).unwrap();
        let read = Theirs::decode(&mut writer.into_bytes(), latest).unwrap();
        let mut bytes = BytesMut::new();
        if read.encode(&mut bytes, version).is_err() {
            continue; // the version cannot carry it
        }
        let bytes = bytes.freeze();
        let message = match Ours::decode_all(bytes.clone(), version) {
            Err(DecodeError::UnexpectedNull) => continue, // the oracle writes null in any version
            read => read.unwrap_or_else(|e| panic!("{about}: {e}")),
        };
        let mut writer = Writer::new();
        message.encode(&mut writer, version).unwrap();
        assert_eq!(writer.into_bytes(), bytes, "{about}");
    }
}

/// Reads the oracle's default message and writes it again.
fn check_default<Ours: Message, Theirs: Encodable + Default>(version: i16) {
    let mut bytes = BytesMut::new();
    if Theirs::default().encode(&mut bytes, version).is_err() {
        return; // a default that the version forbids
    }
    let bytes: Bytes = bytes.freeze();
    let message = Ours::decode_all(bytes.clone(), version).unwrap();
    // Its nullable fields are empty by default where ours are null.
    let plain = |message: &Ours| {
        let text = format!("{message:?}");
        ["Some(\"\")", "Some([])", "Some(b\"\")"]
            .iter()
            .fold(text, |text, e| text.replace(e, "None"))
    };
    assert_eq!(plain(&message), plain(&Ours::default()), "version {version}");
    let mut writer = Writer::new();
    message.encode(&mut writer, version).unwrap();
    assert_eq!(writer.into_bytes(), bytes, "{} version {version}", std::any::type_name::<Ours>());
}

macro_rules! against_the_oracle {
    ($($api:ident: $request:ident => $response:ident, $versions:expr;)*) => {
        $(#[test]
        fn $api() {
            type OurRequest = ours::$api::$request;
            type OurResponse = ours::$api::$response;
            let name = OurRequest::API.name();
            assert_eq!(OurRequest::VERSIONS, $versions, "{name}");
            for version in $versions {
                let known = <theirs::$request as TheirMessage>::VERSIONS;
                assert!((known.min..=known.max).contains(&version), "the oracle lacks {name} {version}");
                check::<OurRequest, theirs::$request>(version);
                check::<OurResponse, theirs::$response>(version);
                let latest = known.max.min(*($versions).end());
                check_rewritten::<OurRequest, theirs::$request>(latest, version);
                check_rewritten::<OurResponse, theirs::$response>(latest, version);
                check_default::<OurRequest, theirs::$request>(version);
                check_default::<OurResponse, theirs::$response>(version);
            }
        })*

        /// Every message file has its line in `every_api`.
        #[test]
        fn every_message_file_is_listed_in_every_api() {
            // `by_hand` and `streams` have those that are not compared with the oracle.
            let covered = [
                $(stringify!($api),)*
                "streams_group_describe",
                "streams_group_heartbeat",
                "streams_group_topology_description_update",
                "unregister_controller",
            ];
            let listing = std::fs::read_dir("src/protocol/messages").unwrap();
            for entry in listing {
                let name = entry.unwrap().file_name().into_string().unwrap();
                let api = name.trim_end_matches(".rs");
                assert!(api == "mod" || covered.contains(&api), "{api} is not checked");
            }
        }

        /// The header's form agrees with the oracle's for every version.
        #[test]
        fn headers_are_flexible_where_the_oracles_are() {
            use kafka_protocol::protocol::HeaderVersion;
            $(for version in $versions {
                let api = ours::$api::$request::API;
                let flexible = version >= api.first_flexible();
                assert_eq!(flexible, version >= ours::$api::$request::FLEXIBLE, "{api:?} {version}");
                let header = theirs::$request::header_version(version);
                assert_eq!(flexible, header >= 2, "{api:?} {version}");
                let mut writer = Writer::new();
                ottla::protocol::header::encode_response_header(api, version, 1, &mut writer);
                let theirs = theirs::$response::header_version(version);
                assert_eq!(writer.len() == 5, theirs >= 1, "{api:?} {version}");
            })*
        }
    };
}

every_api!(against_the_oracle, and);

/// The header of an API whose body is not read yet still has to have the right form.
#[test]
fn every_api_key_knows_its_first_flexible_version() {
    use kafka_protocol::messages::ApiKey as TheirKey;
    let mut seen = 0;
    for api in ottla::protocol::ApiKey::ALL {
        let Ok(theirs) = TheirKey::try_from(api.code()) else { continue };
        let known = theirs.valid_versions();
        for version in known.min..=known.max {
            let flexible = theirs.request_header_version(version) >= 2;
            assert_eq!(version >= api.first_flexible(), flexible, "{api:?} {version}");
            seen += 1;
        }
    }
    assert!(seen > 200, "only {seen} versions compared");
}

#[test]
fn null_is_refused_in_versions_where_a_field_is_not_nullable() {
    let request = ours::metadata::MetadataRequest { topics: None, ..Default::default() };
    let mut writer = Writer::new();
    let refused = request.encode(&mut writer, 0);
    assert!(matches!(refused, Err(EncodeError::NullInVersion { version: 0, .. })), "{refused:?}");
    assert_eq!(request.encode(&mut Writer::new(), 1), Ok(()));

    let null = Bytes::from_static(&[0xff; 4]);
    let read = ours::metadata::MetadataRequest::decode_all(null.clone(), 0);
    assert_eq!(read, Err(DecodeError::UnexpectedNull));
    let read = ours::metadata::MetadataRequest::decode_all(null, 1).unwrap();
    assert_eq!(read.topics, None);
}

/// The oracle allows null everywhere, so it cannot check this.
#[test]
fn topic_names_are_nullable_only_in_versions_with_topic_ids() {
    use ours::{delete_topics as delete, metadata};
    fn read<M: Message>(message: &M, version: i16) -> M {
        let mut writer = Writer::new();
        message.encode(&mut writer, version).unwrap();
        M::decode_all(writer.into_bytes(), version).unwrap()
    }
    let topics = Some(vec![metadata::MetadataRequestTopic::default()]);
    let request = metadata::MetadataRequest { topics, ..Default::default() };
    assert_eq!(read(&request, 10), request);
    let before = request.encode(&mut Writer::new(), 9);
    assert!(matches!(before, Err(EncodeError::NullInVersion { .. })), "{before:?}");

    // An answer is never kept back for that: its names are empty before.
    let topics = vec![metadata::MetadataResponseTopic::default()];
    let response = metadata::MetadataResponse { topics, ..Default::default() };
    assert_eq!(read(&response, 11).topics[0].name.as_deref(), Some(""));
    assert_eq!(read(&response, 12), response);
    let responses = vec![delete::DeletableTopicResult::default()];
    let response = delete::DeleteTopicsResponse { responses, ..Default::default() };
    assert_eq!(read(&response, 5).responses[0].name.as_deref(), Some(""));
    assert_eq!(read(&response, 6), response);
}

#[test]
fn field_missing_from_a_version_fails_encoding_unless_ignorable() {
    let request =
        ours::init_producer_id::InitProducerIdRequest { producer_id: 7, ..Default::default() };
    let refused = request.encode(&mut Writer::new(), 2);
    assert_eq!(refused, Err(EncodeError::NotInVersion { field: "producer_id", version: 2 }));
    let fetch = ours::fetch::FetchRequest { rack_id: "r".into(), ..Default::default() };
    assert_eq!(fetch.encode(&mut Writer::new(), 10), Ok(()), "the rack may be dropped");
}
