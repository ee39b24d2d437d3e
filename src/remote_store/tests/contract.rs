//! What every store does.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::{folder_at, open_with, put, s3_at};
use crate::paging::PAGE_ENTRIES;
use crate::{ListedObject, Listing, MemoryStore, ObjectStore, StoreError};
use ottla_types::random::{Random, SystemRandom};

#[tokio::test]
async fn twin_keeps_the_contract() {
    let store = MemoryStore::new(1);
    keeps_the_contract(&store, 100).await;
}

#[tokio::test]
async fn folder_keeps_the_contract() {
    let root = tempfile::tempdir().unwrap();
    let store = folder_at(root.path());
    store.prepare().await.unwrap();
    keeps_the_contract(&*store, 100).await;
}

/// tests/tiering/run.sh sets the variables. The server needs a bucket `contract`.
#[tokio::test]
async fn s3_keeps_the_contract() {
    let variable = |name: &str| std::env::var(format!("OTTLA_TEST_S3_{name}"));
    let Ok(endpoint) = variable("ENDPOINT") else { return };
    let (id, secret) = (variable("KEY_ID").unwrap(), variable("SECRET").unwrap());
    let open = |url: &str, secret: &str| {
        let keys = [("AWS_ACCESS_KEY_ID", id.as_str()), ("AWS_SECRET_ACCESS_KEY", secret)];
        open_with(&s3_at(&endpoint, url), &keys).unwrap()
    };
    let store = open(&format!("s3://contract/run={}/a", SystemRandom.bits()), &secret);
    keeps_the_contract(&*store, 5 << 20).await;

    let missing = open("s3://no-such-bucket", &secret).list("a", None).await;
    assert!(matches!(missing, Err(StoreError::NoBucket(_))), "{missing:?}");
    let refused = open("s3://contract", "wrong").list("a", None).await;
    assert!(matches!(refused, Err(StoreError::Refused(_))), "{refused:?}");
}

async fn keeps_the_contract(store: &dyn ObjectStore, part_bytes: usize) {
    object_is_its_parts_once_completed(store, part_bytes).await;
    aborted_upload_cannot_go_on(store).await;
    read_beyond_the_end_is_refused(store).await;
    listing_has_what_lies_directly_in_a_folder(store).await;
    long_listing_comes_in_pages(store).await;
}

async fn object_is_its_parts_once_completed(store: &dyn ObjectStore, part_bytes: usize) {
    let key = "c%2E_-/topic/0/whole.segment";
    let whole: Bytes = (0..=250).cycle().take(2 * part_bytes + 7).collect();
    let upload_id = store.begin_upload(key).await.unwrap();
    let mut tags = vec![String::new(); 3];
    // Out of order, and some twice, as after a lost answer.
    for index in [0, 2, 1, 0, 2] {
        let part = whole.slice(index * part_bytes..whole.len().min((index + 1) * part_bytes));
        tags[index] = store.upload_part(key, &upload_id, index, part).await.unwrap();
    }
    assert_eq!(store.size(key).await, Err(StoreError::NotFound));
    store.complete_upload(key, &upload_id, tags.clone()).await.unwrap();
    let again = store.complete_upload(key, &upload_id, tags).await;
    assert!(matches!(again, Ok(()) | Err(StoreError::NotFound)), "{again:?}");
    is_done_or_not_found(store.abort_upload(key, &upload_id).await);

    assert_eq!(store.size(key).await, Ok(whole.len() as u64));
    for range in
        [0..whole.len(), 0..1, part_bytes - 3..part_bytes + 3, whole.len() - 1..whole.len()]
    {
        let read = store.read(key, range.start as u64..range.end as u64).await.unwrap();
        assert!(read == whole.slice(range.clone()), "{range:?}");
    }
    store.delete(key).await.unwrap();
    assert_eq!(store.read(key, 0..1).await, Err(StoreError::NotFound));
    is_done_or_not_found(store.delete(key).await);
}

async fn aborted_upload_cannot_go_on(store: &dyn ObjectStore) {
    let (key, part) = ("c/aborted", Bytes::from_static(b"part"));
    let upload_id = store.begin_upload(key).await.unwrap();
    let tag = store.upload_part(key, &upload_id, 0, part.clone()).await.unwrap();
    store.abort_upload(key, &upload_id).await.unwrap();
    assert_eq!(store.complete_upload(key, &upload_id, vec![tag]).await, Err(StoreError::NotFound));
    assert_eq!(store.upload_part(key, &upload_id, 1, part).await, Err(StoreError::NotFound));
    assert_eq!(store.size(key).await, Err(StoreError::NotFound));
    is_done_or_not_found(store.abort_upload(key, &upload_id).await);
}

async fn read_beyond_the_end_is_refused(store: &dyn ObjectStore) {
    put(store, "c/short", b"12345").await;
    for range in [3..6, 5..6, 100..200] {
        let read = store.read("c/short", range.clone()).await;
        assert!(matches!(read, Err(StoreError::Refused(_))), "{range:?}: {read:?}");
    }
    put(store, "c/empty", b"").await;
    assert_eq!(store.size("c/empty").await, Ok(0));
}

async fn listing_has_what_lies_directly_in_a_folder(store: &dyn ObjectStore) {
    for key in ["l/a/1", "l/a/2", "l/b/c/3", "l/top", "longer/4"] {
        put(store, key, b"12").await;
    }
    store.begin_upload("l/unfinished").await.unwrap();
    let expected = Listing {
        objects: vec![ListedObject { key: "l/top".into(), size_bytes: 2 }],
        folders: vec!["l/a".into(), "l/b".into()],
        next_page: None,
    };
    assert_eq!(store.list("l", None).await, Ok(expected));
    assert_eq!(store.list("nothing/here", None).await, Ok(Listing::default()));
    let top = store.list("", None).await.unwrap();
    assert!(top.objects.is_empty() && top.folders.contains(&"longer".into()), "{top:?}");
}

async fn long_listing_comes_in_pages(store: &dyn ObjectStore) {
    for index in 0..=PAGE_ENTRIES {
        put(store, &format!("many/{index}"), b"x").await;
    }
    let first = store.list("many", None).await.unwrap();
    assert!(first.next_page.is_some());
    let second = store.list("many", first.next_page).await.unwrap();
    assert_eq!((second.objects.len(), second.next_page), (1, None));
    let keys = first.objects.into_iter().chain(second.objects).map(|object| object.key);
    assert_eq!(keys.collect::<BTreeSet<_>>().len(), PAGE_ENTRIES + 1);
}

fn is_done_or_not_found(outcome: Result<(), StoreError>) {
    assert!(matches!(outcome, Ok(()) | Err(StoreError::NotFound)), "{outcome:?}");
}
