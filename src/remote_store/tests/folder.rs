//! What only a folder has to get right.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::time::SystemTime;

use bytes::Bytes;

use super::{folder_at, put};
use crate::folder::{FolderStore, store_error};
use crate::threads::StoreThreads;
use crate::{Listing, ObjectStore, StoreError};

#[tokio::test]
async fn vanished_mount_is_neither_written_to_nor_taken_for_empty() {
    let above = tempfile::tempdir().unwrap();
    let (root, away) = (above.path().join("store"), above.path().join("away"));
    let store = folder_at(&root);
    store.prepare().await.unwrap();
    put(&*store, "c/old", b"old").await;
    let upload_id = store.begin_upload("c/new").await.unwrap();
    let tag = store.upload_part("c/new", &upload_id, 0, Bytes::from_static(b"new")).await.unwrap();

    fs::rename(&root, &away).unwrap();
    for says in ["store does not exist", "store lacks the file ottla-store: is it mounted?"] {
        // Also after a restart.
        let store = folder_at(&root);
        for error in [
            store.begin_upload("c/other").await.unwrap_err(),
            store.complete_upload("c/new", &upload_id, vec![tag.clone()]).await.unwrap_err(),
            store.abort_upload("c/new", &upload_id).await.unwrap_err(),
            store.size("c/old").await.unwrap_err(),
            store.read("c/old", 0..1).await.unwrap_err(),
            store.delete("c/old").await.unwrap_err(),
            store.list("c", None).await.unwrap_err(),
        ] {
            assert!(matches!(&error, StoreError::NoBucket(text) if text.contains(says)), "{error}");
        }
        fs::create_dir_all(&root).unwrap();
    }
    fs::remove_dir(&root).expect("the mount point is still empty");
    fs::rename(&away, &root).unwrap();
    store.complete_upload("c/new", &upload_id, vec![tag]).await.unwrap();
    assert_eq!(store.read("c/new", 0..3).await.unwrap(), "new");
}

/// The next attempt must make them again: its sync could succeed without storing them.
#[tokio::test]
async fn failed_sync_takes_back_the_object_and_its_new_folders() {
    let root = tempfile::tempdir().unwrap();
    let healthy = folder_at(root.path());
    healthy.prepare().await.unwrap();
    put(&*healthy, "c/old/0/object", b"old").await;

    let threads = StoreThreads::start().unwrap();
    let store = FolderStore::syncing_with(root.path(), threads, |folder| {
        if folder.ends_with("c") { Err(std::io::Error::other("no sync")) } else { Ok(()) }
    });
    let key = "c/new/0/object";
    let upload_id = store.begin_upload(key).await.unwrap();
    let tag = store.upload_part(key, &upload_id, 0, Bytes::from_static(b"new")).await.unwrap();
    let error = store.complete_upload(key, &upload_id, vec![tag.clone()]).await.unwrap_err();
    assert!(error.to_string().contains("no sync"), "{error}");
    assert!(!root.path().join("c/new").exists());
    let again = healthy.complete_upload(key, &upload_id, vec![tag]).await;
    assert_eq!(again, Err(StoreError::NotFound));
    assert_eq!(healthy.read("c/old/0/object", 0..3).await.unwrap(), "old");
}

#[tokio::test]
async fn only_the_last_name_of_a_path_is_created() {
    let above = tempfile::tempdir().unwrap();
    let error = folder_at(&above.path().join("typo/store")).prepare().await.unwrap_err();
    assert!(error.to_string().ends_with("typo/store nor the folder above it exists"), "{error}");
    fs::write(above.path().join("file"), "").unwrap();
    let error = folder_at(&above.path().join("file")).prepare().await.unwrap_err();
    assert!(matches!(error, StoreError::Refused(_)), "{error}");
}

#[tokio::test]
async fn folders_end_with_their_last_object_and_abandoned_uploads_go() {
    let root = tempfile::tempdir().unwrap();
    let (store, uploads) = (folder_at(root.path()), root.path().join(".uploads"));
    store.prepare().await.unwrap();
    let abandoned = store.begin_upload("c/abandoned").await.unwrap();
    let running = store.begin_upload("c/running").await.unwrap();
    let data = fs::File::options().write(true).open(uploads.join(abandoned).join("data"));
    data.unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();

    put(&*store, "c/topic/0/object", b"1").await;
    store.delete("c/topic/0/object").await.unwrap();
    assert_eq!(store.list("", None).await, Ok(Listing::default()));
    let left: Vec<_> = fs::read_dir(&uploads).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert_eq!(left, [running.as_str()]);
}

#[tokio::test]
async fn keys_and_upload_ids_stay_within_the_folder() {
    let root = tempfile::tempdir().unwrap();
    let store = folder_at(&root.path().join("store"));
    store.prepare().await.unwrap();
    store.begin_upload("c/object").await.unwrap();
    fs::write(root.path().join("beside"), "1").unwrap();
    for key in ["../beside", &root.path().join("beside").display().to_string()] {
        assert!(matches!(store.delete(key).await, Err(StoreError::Refused(_))), "{key}");
    }
    for upload_id in ["", ".."] {
        assert_eq!(store.abort_upload("c/object", upload_id).await, Err(StoreError::NotFound));
    }
}

#[tokio::test]
async fn upload_that_lacks_a_part_is_not_completed() {
    let root = tempfile::tempdir().unwrap();
    let store = folder_at(root.path());
    store.prepare().await.unwrap();
    let upload_id = store.begin_upload("c/object").await.unwrap();
    let part = |index| store.upload_part("c/object", &upload_id, index, Bytes::from_static(b"12"));
    assert!(matches!(part(1).await, Err(StoreError::Refused(_))));
    let tags = vec![part(0).await.unwrap(), part(2).await.unwrap()];
    let completed = store.complete_upload("c/object", &upload_id, tags).await;
    assert!(matches!(completed, Err(StoreError::Refused(_))), "{completed:?}");
}

#[test]
fn full_or_read_only_folder_refuses_and_a_failing_one_may_recover() {
    let error = |kind: ErrorKind| store_error(Path::new("/mnt/old"), &kind.into()).to_string();
    for kind in [ErrorKind::StorageFull, ErrorKind::ReadOnlyFilesystem, ErrorKind::PermissionDenied]
    {
        assert!(error(kind).starts_with("the store refuses: /mnt/old: "), "{kind}");
    }
    assert!(error(ErrorKind::StaleNetworkFileHandle).starts_with("the store does not answer"));
}

#[tokio::test]
async fn retry_of_a_completion_waits_for_the_attempt_that_has_timed_out() {
    let root = tempfile::tempdir().unwrap();
    let store = FolderStore::new(root.path(), StoreThreads::start().unwrap());
    store.prepare().await.unwrap();
    let upload_id = store.begin_upload("c/new").await.unwrap();
    let tag = store.upload_part("c/new", &upload_id, 0, Bytes::from_static(b"new")).await.unwrap();
    let complete = || store.complete_upload("c/new", &upload_id, vec![tag.clone()]);
    let hanging = store.claim(&upload_id).unwrap();
    assert!(matches!(complete().await, Err(StoreError::Unavailable(_))));
    put(&store, "c/other", b"other").await;
    drop(hanging);
    complete().await.unwrap();
    assert!(matches!(complete().await, Err(StoreError::NotFound)), "the claim ends with its job");
}
