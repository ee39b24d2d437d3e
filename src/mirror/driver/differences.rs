//! The topics, partitions and records that only the source has, as far as that shows without reading records.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::driver::parts::MirrorDriver;
use crate::driver::source_view::{Listing, SourceView, topics_from};
use crate::driver::topics::Matching;
use crate::driver::words::sentence;
use ottla_controller::machine::ControllerRefusal;
use ottla_metadata::{Image, Mirror, MirrorPhase, NamePatterns};
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, AlterMirrorsResponse, MissingForPromotion,
};
use ottla_types::{ErrorCode, TopicName, TopicPartition};

impl MirrorDriver {
    /// Says which topics and partitions only the sources have now, among those that the request names.
    ///
    /// # Errors
    /// A source does not answer.
    pub async fn compare(
        &self,
        request: &AlterMirrorsRequest,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let mut wanted = NamePatterns::default();
        wanted.included.extend(request.topics.iter().map(ToString::to_string));
        if wanted.included.is_empty() {
            wanted.included.insert("*".to_owned());
        }
        let unseen = |reason: String| ControllerRefusal::new(ErrorCode::BrokerNotAvailable, reason);
        let image = self.metadata.image();
        let mirrors: Vec<Arc<Mirror>> = image.mirrors.sources.values().cloned().collect();
        let mut missing = Vec::new();
        for mirror in &mirrors {
            let has_wanted = topics_from(&image, &mirror.cluster_id)
                .iter()
                .any(|(topic, _)| wanted.matches(&topic.name));
            if !has_wanted && !request.topics.is_empty() {
                continue;
            }
            let view = self.view_of(&mirror.connection).await.map_err(unseen)?;
            let mut listing = view.list(&mirror.cluster_id).await.map_err(unseen)?;
            listing.topics.retain(|name, _| wanted.matches(name));
            let matching = Matching::of(&image, mirror, &listing);
            let lasting =
                matching.conflict().into_iter().chain(never_coming(&image, mirror, &listing));
            let passing = [
                sentence("topics that are not here yet", &matching.new, ""),
                sentence(
                    "partitions that are not here yet",
                    more_partitions(&image, mirror, &listing, false),
                    "",
                ),
            ];
            let passing = passing.into_iter().flatten().map(|it| (it, false));
            for (sentence, is_lasting) in lasting.map(|it| (it, true)).chain(passing) {
                missing.push(MissingForPromotion { sentence: sentence.into(), is_lasting });
            }
        }
        Ok(AlterMirrorsResponse { missing, ..Default::default() })
    }
}

/// Says what the source has beyond that which was promoted.
///
/// # Errors
/// The source does not answer.
pub(super) async fn after_promotion(
    image: &Image,
    (source, mirror, listing): (&SourceView, &Mirror, &Listing),
) -> Result<Vec<String>, String> {
    let mut mirrored_ends = BTreeMap::new();
    for (topic, mirrored) in topics_from(image, &mirror.cluster_id) {
        let MirrorPhase::Promoted { ends } = &mirrored.phase else { continue };
        if listing.original_of(mirrored).is_some() {
            for (index, end) in (0_i32..).zip(ends) {
                mirrored_ends.insert(TopicPartition::new(topic.name.clone(), index), *end);
            }
        }
    }
    let mut sentences = never_coming(image, mirror, listing);
    if !mirrored_ends.is_empty() {
        let partitions = mirrored_ends.keys().cloned().collect();
        let mut ends = source.ends(&partitions).await?;
        ends.retain(|name, there| mirrored_ends.get(name).is_some_and(|end| there.end > *end));
        sentences.extend(sentence(
            "promoted partitions have records at the source that never come here",
            ends.keys(),
            "; 'ottla mirror verify' tells their offsets",
        ));
    }
    Ok(sentences)
}

/// Says which topics and partitions a promotion has left behind, or the source has got after it.
fn never_coming(image: &Image, mirror: &Mirror, listing: &Listing) -> Vec<String> {
    let former = image.mirrors.former_patterns(mirror);
    let is_left = |name: &&TopicName| {
        // One may have come during the promotion.
        let is_mirrored = image.topic(name).is_some_and(|it| image.mirrors.is_read_only(it.id));
        former.matches(name)
            && !is_mirrored
            && !mirror.topics.matches(name)
            && !listing.is_internal(name)
    };
    let sentences = [
        sentence(
            "topics of the source that are not mirrored, because all others were promoted without them",
            listing.topics.keys().filter(is_left),
            "; name them to 'ottla mirror start', with --topic or --exclude-topic",
        ),
        sentence(
            "promoted topics have partitions at the source that never come here",
            more_partitions(image, mirror, listing, true),
            "",
        ),
    ];
    sentences.into_iter().flatten().collect()
}

/// The partitions that only the source has, of the topics that are promoted or of the others.
fn more_partitions(
    image: &Image,
    mirror: &Mirror,
    listing: &Listing,
    of_promoted: bool,
) -> Vec<String> {
    let mut found = Vec::new();
    for (topic, mirrored) in topics_from(image, &mirror.cluster_id) {
        let (is_promoted, here) = match &mirrored.phase {
            // A partition that was added here later has none of the source's records.
            MirrorPhase::Promoted { ends } => (true, ends.len()),
            MirrorPhase::Mirroring | MirrorPhase::Sealing { .. } => (false, topic.partitions.len()),
        };
        let there = listing.original_of(mirrored).map_or(0, |it| it.partitions);
        let there = usize::try_from(there).unwrap_or(0);
        if is_promoted == of_promoted && there > here {
            found.push(format!("{} of the {there} of {}", there - here, topic.name));
        }
    }
    found
}
