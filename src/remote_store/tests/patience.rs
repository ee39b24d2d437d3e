//! What `Bucket` makes of the twin's faults.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

use crate::progress::{Progress, unless_stalled};
use crate::{
    Bucket, MemoryStore, ObjectStore, StoreCall, StoreCondition, StoreCounts, StoreError,
    StoreEvent, StoreFault, StoreFaults, StoreUrl,
};
use ottla_types::random::SeededRandom;
use ottla_types::remote::ObjectKey;
use ottla_types::testing::segment;
use ottla_types::{PartitionId, TopicId, TopicIdPartition};

fn bucket_in(store: &MemoryStore, cluster_id: &str) -> Bucket {
    let url = StoreUrl::parse("s3://bucket").unwrap();
    let bucket = Bucket::new(Arc::new(store.clone()), url, Arc::new(SeededRandom::new(1)));
    bucket.set_cluster_id(cluster_id);
    bucket
}

fn key(first: i64) -> ObjectKey {
    let topic_id = TopicId(Uuid::from_u128(7));
    let partition = TopicIdPartition { topic_id, partition: PartitionId(0) };
    segment(first..first + 1, &[(1, first)]).key(partition)
}

/// Uploads `abcdef` in two parts.
async fn upload(bucket: &Bucket, key: &ObjectKey) -> Result<(), StoreError> {
    let upload_id = bucket.begin_upload(key).await?;
    let mut tags = Vec::new();
    for (index, part) in ["abcd", "ef"].into_iter().enumerate() {
        tags.push(bucket.upload_part(key, &upload_id, index, Bytes::from(part)).await?);
    }
    bucket.complete_upload(key, &upload_id, tags, 6).await
}

#[tokio::test(start_paused = true)]
async fn any_request_survives_three_faults_in_a_row() {
    use StoreCall::{Abort, Begin, Complete, Delete, List, Part, Read, Size};
    use StoreFault::{Busy, Conflict, LosesAnswer, TakesEffectLate};
    for call in [Begin, Part, Complete, Abort, Size, Read, Delete, List] {
        for fault in [Busy, Conflict, LosesAnswer, TakesEffectLate] {
            let store = MemoryStore::new(1);
            let bucket = bucket_in(&store, "c");
            (0..3).for_each(|_| store.fail_next(call, fault));
            assert_eq!(upload(&bucket, &key(0)).await, Ok(()), "{call:?} {fault:?}");
            assert_eq!(bucket.read(&key(0), 1..5).await.unwrap(), "bcde");
            assert_eq!(bucket.list("", None).await.unwrap().folders.len(), 1);
            bucket.remove(&key(0), Some("unknown")).await.unwrap();
            store.settle();
            assert!(store.faults_played().contains_key(&fault));
            assert!(store.objects().is_empty(), "{call:?} {fault:?}");
            assert!(store.uploads().iter().all(|upload| upload.parts == 0), "{call:?} {fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn attempts_are_bounded_and_a_refusal_is_not_repeated() {
    for (condition, attempts, seconds, says) in [
        (StoreCondition::Busy, 4, 1..3, "the store does not answer: 503 SlowDown"),
        (StoreCondition::Silent, 4, 41..43, "the store does not answer: nothing came within 10 s"),
        (StoreCondition::Full, 1, 0..1, "the store refuses: it is full"),
        (StoreCondition::ReadOnly, 1, 0..1, "the store refuses: it is read-only"),
        (StoreCondition::Gone, 1, 0..1, "the store is not there: the bucket does not exist"),
    ] {
        let (store, began) = (MemoryStore::new(1), Instant::now());
        let bucket = bucket_in(&store, "c");
        store.set_condition(condition);
        assert_eq!(bucket.begin_upload(&key(0)).await.unwrap_err().to_string(), says);
        assert!(seconds.contains(&began.elapsed().as_secs()), "{condition:?}");
        assert_eq!((bucket.counts().puts, bucket.counts().failed), (attempts, attempts));
    }
}

#[tokio::test(start_paused = true)]
async fn slow_request_goes_on_and_one_that_only_trickles_is_given_up() {
    for (bytes_per_second, seconds, is_ok) in [(8_000, 1_000, true), (1_000, 10, false)] {
        let request = async move {
            for _ in 0..1_000 {
                tokio::time::sleep(Duration::from_secs(1)).await;
                Progress::current().add(bytes_per_second);
            }
            Ok(())
        };
        let began = Instant::now();
        let outcome = unless_stalled(Duration::from_secs(10), Box::pin(request)).await;
        assert_eq!((began.elapsed().as_secs(), outcome.is_ok()), (seconds, is_ok));
    }
}

#[tokio::test(start_paused = true)]
async fn check_is_one_short_request() {
    let (store, began) = (MemoryStore::new(1), Instant::now());
    let bucket = bucket_in(&store, "c");
    store.set_condition(StoreCondition::Silent);
    assert!(matches!(bucket.check().await, Err(StoreError::Unavailable(_))));
    assert_eq!((began.elapsed().as_secs(), bucket.counts().lists), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn completion_fails_for_an_aborted_upload_and_for_another_size() {
    let store = MemoryStore::new(1);
    let (bucket, key) = (bucket_in(&store, "c"), key(0));
    for is_aborted in [true, false] {
        let upload_id = bucket.begin_upload(&key).await.unwrap();
        let tag = bucket.upload_part(&key, &upload_id, 0, Bytes::from("abc")).await.unwrap();
        if is_aborted {
            bucket.remove(&key, Some(&upload_id)).await.unwrap();
        }
        let error = bucket.complete_upload(&key, &upload_id, vec![tag], 4).await.unwrap_err();
        let says = if is_aborted { "does not have it" } else { "of 3 bytes from parts of 4" };
        assert!(error.to_string().ends_with(says), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn late_completion_does_not_bring_a_removed_object_back() {
    let store = MemoryStore::new(1);
    let (bucket, key) = (bucket_in(&store, "c"), key(0));
    let upload_id = bucket.begin_upload(&key).await.unwrap();
    let tag = bucket.upload_part(&key, &upload_id, 0, Bytes::from("abc")).await.unwrap();
    (0..40).for_each(|_| store.fail_next(StoreCall::Complete, StoreFault::TakesEffectLate));
    bucket.complete_upload(&key, &upload_id, vec![tag], 3).await.unwrap_err();
    bucket.remove(&key, Some(&upload_id)).await.unwrap();
    store.settle();
    assert_eq!((store.objects().len(), store.uploads().len()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn every_attempt_is_counted_by_its_kind() {
    let store = MemoryStore::new(1);
    let bucket = bucket_in(&store, "c");
    store.fail_next(StoreCall::Part, StoreFault::LosesAnswer);
    upload(&bucket, &key(0)).await.unwrap();
    bucket.read(&key(0), 0..5).await.unwrap();
    bucket.size(&key(9)).await.unwrap_err();
    bucket.list("", None).await.unwrap();
    bucket.remove(&key(0), None).await.unwrap();
    let expected = StoreCounts {
        puts: 5,
        gets: 1,
        heads: 2,
        lists: 1,
        deletes: 1,
        failed: 1,
        uploaded_bytes: 6,
        downloaded_bytes: 5,
    };
    assert_eq!(bucket.counts(), expected);
}

#[tokio::test(start_paused = true)]
async fn clusters_that_share_a_store_see_only_their_own_objects() {
    let store = MemoryStore::new(1);
    let (one, other) = (bucket_in(&store, "a"), bucket_in(&store, "a/.."));
    upload(&one, &key(0)).await.unwrap();
    upload(&other, &key(1)).await.unwrap();
    let expected = [format!("a%2F%2E%2E/{}", key(1)), format!("a/{}", key(0))];
    assert_eq!(store.objects().into_keys().collect::<Vec<_>>(), expected);
    let listing = one.list(&ObjectKey::partition_folder(key(0).partition), None).await.unwrap();
    let keys: Vec<_> = listing.objects.iter().map(|it| ObjectKey::parse(&it.key)).collect();
    assert_eq!(keys, [Some(key(0))]);
}

#[tokio::test(start_paused = true)]
async fn stale_listing_lacks_the_last_change_and_observers_do_not() {
    let (store, events) = (MemoryStore::new(1), Arc::new(Mutex::new(Vec::new())));
    let (heard, observed) = (Arc::clone(&events), store.clone());
    store.observe(move |event| heard.lock().push((event.clone(), observed.objects().len())));
    super::put(&store, "c/new", b"1").await;
    store.fail_next(StoreCall::List, StoreFault::ListsStale);
    assert_eq!(store.list("c", None).await.unwrap().objects.len(), 0);
    assert_eq!(store.list("c", None).await.unwrap().objects.len(), 1);
    store.delete("c/new").await.unwrap();
    let completed = StoreEvent::Completed { key: "c/new".into(), bytes: "1".into() };
    assert_eq!(*events.lock(), [(completed, 1), (StoreEvent::Deleted { key: "c/new".into() }, 0)]);
}

#[tokio::test(start_paused = true)]
async fn faults_follow_the_seed_and_an_upload_that_succeeds_is_whole() {
    let play = async |seed| {
        let store = MemoryStore::new(seed);
        store.set_faults(StoreFaults {
            per_thousand: StoreFault::ALL.map(|fault| (fault, 80)).into(),
            latency: Duration::from_millis(5),
            longest_delay: Duration::from_secs(20),
        });
        let bucket = bucket_in(&store, "c");
        for key in (0..100).map(key) {
            if upload(&bucket, &key).await.is_ok() {
                assert_eq!(store.objects()[&format!("c/{key}")], "abcdef", "seed {seed}");
            }
            let _ = bucket.list("", None).await;
        }
        assert_eq!(store.faults_played().len(), StoreFault::ALL.len(), "seed {seed}");
        (store.faults_played(), bucket.counts())
    };
    assert_eq!(play(1).await, play(1).await);
    assert_ne!(play(1).await, play(2).await);
}
