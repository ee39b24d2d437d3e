//! Starts a mirror: checks its source, and has the controller store it with its topics.

use std::collections::BTreeSet;

use crate::driver::groups::named_in_full;
use crate::driver::parts::{DECISION_WAIT, MirrorDriver, invalid};
use crate::driver::reversal::Reversal;
use crate::driver::source_view::{Listing, SourceView, within};
use crate::driver::topics::{Matching, TopicFindings};
use crate::driver::words::{list, sentence};
use crate::driver::{left_behind, rights};
use ottla_controller::machine::{AlterMirrors, ControllerRefusal, NewMirroredTopic, StartStandby};
use ottla_metadata::features::MIRROR_VERSION;
use ottla_metadata::{Image, Mirror, MirrorPhase, NamePatterns, SourceConnection, topic_name};
use ottla_net::server::RequestContext;
use ottla_protocol::Str;
use ottla_protocol::own::alter_mirrors::{
    AlterMirrorsRequest, AlterMirrorsResponse, AlteredMirroredTopic, REVERSE, REVERSE_STANDBY,
    START_STANDBY,
};
use ottla_types::TopicName;

/// What a look at the source has found.
#[derive(Default)]
struct Survey {
    new: Vec<NewMirroredTopic>,
    groups: BTreeSet<String>,
    warnings: Vec<String>,
    not_taken_along: Vec<String>,
}

impl MirrorDriver {
    /// Starts a mirror, or gives one a new connection and more patterns.
    ///
    /// # Errors
    /// A sentence for each thing that is wrong. Nothing is stored then.
    pub async fn start(
        &self,
        request: &AlterMirrorsRequest,
        context: &RequestContext,
    ) -> Result<AlterMirrorsResponse, ControllerRefusal> {
        let mut given = mirror_in(request).map_err(invalid)?;
        let source = self.view_of(&given.connection).await.map_err(invalid)?;
        let listing = source.list_any().await.map_err(invalid)?;
        let image = self.metadata.image();
        given.cluster_id = other_cluster(&image, &source, &listing).await.map_err(invalid)?;
        let stored = image.mirrors.sources.get(&given.cluster_id);
        if stored.is_none() && given.topics.included.is_empty() {
            return Err(invalid("name the topics to mirror with --topic; '*' stands for all"));
        }
        let mirror = stored.map_or_else(|| given.clone(), |stored| stored.updated_by(&given));
        let mut matching = Matching::of(&image, &mirror, &listing);
        let copies_access = matches!(request.action, START_STANDBY | REVERSE_STANDBY);
        let reversal = match request.action {
            REVERSE | REVERSE_STANDBY => Some(
                Reversal::of(&image, (&source, &listing), &mut matching).await.map_err(invalid)?,
            ),
            _ => None,
        };
        // What matched at an earlier start need not any more.
        let mut added = given.topics.included.clone();
        added.retain(|pattern| stored.is_none_or(|it| !it.topics.included.contains(pattern)));
        let mut survey =
            self.survey((&source, &mirror, &listing), &matching, &added).await.map_err(invalid)?;
        let is_standby = copies_access || image.mirrors.is_standby_of(&mirror.cluster_id);
        let config = self.live.current();
        survey
            .not_taken_along
            .extend(left_behind::of_cluster(&source, &listing, &config, is_standby).await);
        let mut removals =
            self.removed_by_standby(&source, &mirror, copies_access).await.map_err(invalid)?;
        survey
            .warnings
            .extend(groups_after_promotion(&image, &given).filter(|_| reversal.is_none()));
        let mut tails = Vec::new();
        if let Some(reversal) = &reversal {
            // What cannot be reversed is refused while it is still writable.
            tails = self.tails(&source, reversal, false).await.map_err(invalid)?;
            removals.records = self.removed_heads(reversal, &tails).await.map_err(invalid)?;
        }
        survey.warnings.extend(removals.judge(request).map_err(invalid)?);
        let mut response = response(&mirror.cluster_id, &listing, &matching, &survey);
        response.tails = tails;
        if let Some(reversal) = reversal.as_ref().filter(|_| !request.validate_only) {
            self.end_transactions(reversal).await.map_err(invalid)?;
        }
        let (connection, last) =
            (given.connection.clone(), survey.new.last().map(|it| it.name.clone()));
        let validate_only = request.validate_only;
        let (topics, reversed) = (survey.new, reversal.as_ref().map(Reversal::topics));
        let change = match copies_access || reversed.is_some() {
            true => {
                let reversed = reversed.unwrap_or_default();
                AlterMirrors::StartStandby(StartStandby {
                    mirror: given,
                    topics,
                    reversed,
                    copies_access,
                    kinds: removals.by_kind.into_keys().collect(),
                    validate_only,
                })
            }
            false => AlterMirrors::Start { mirror: given, topics, validate_only },
        };
        self.submit(change, Some(context)).await?;
        let is_there = |image: &Image| {
            let stored = image.mirrors.sources.get(&mirror.cluster_id);
            stored.is_some_and(|it| it.connection == connection)
                && last.as_ref().is_none_or(|name| image.topic(name).is_some())
        };
        if !validate_only {
            self.link.await_image(DECISION_WAIT, is_there).await;
        }
        if let Some(reversal) = reversal.filter(|_| !validate_only) {
            response.tails = self.tails(&source, &reversal, true).await.map_err(invalid)?;
        }
        Ok(response)
    }

    async fn survey(
        &self,
        (source, mirror, listing): (&SourceView, &Mirror, &Listing),
        matching: &Matching,
        added: &BTreeSet<String>,
    ) -> Result<Survey, String> {
        let mut names: BTreeSet<TopicName> =
            matching.new.iter().chain(&matching.mirrored).cloned().collect();
        // A topic that the user may not see is refused only if it is asked for by name.
        let written_out =
            added.iter().filter(|it| topic_name::validate(it).is_ok() && !listing.is_internal(it));
        names.extend(written_out.map(|name| TopicName::new(name)));
        let rights = rights::on_cluster_and_topics(source, &names).await?;
        let (mut survey, mut findings) = (Survey::default(), TopicFindings::default());
        let mut faults = rights.missing;
        faults.extend(judge_patterns(
            added,
            listing,
            matching,
            &rights.hidden,
            &mut survey.warnings,
        ));
        survey.new =
            self.new_topics((source, mirror, listing), &matching.new, &mut findings).await?;
        faults.append(&mut findings.problems);
        faults.extend(survey_groups(source, mirror, &mut survey).await?);
        faults.extend(matching.conflict());
        if !faults.is_empty() {
            return Err(faults.join("\n"));
        }
        if rights.is_restricted && added.iter().any(|pattern| pattern.contains('*')) {
            let hint = "the source lists only the topics that its user may describe: see that none is missing";
            survey.warnings.push(hint.to_owned());
        }
        if !source.has_settings().await? {
            let hint = "the source has no DescribeConfigs, so its topics' settings are unknown. Here they keep all \
                        records: set their retention and cleanup.policy with 'ottla configs'";
            survey.warnings.push(hint.to_owned());
        }
        survey.warnings.extend(fewer_replicas(listing, &matching.new, self.factor_of(mirror)));
        survey.not_taken_along = findings.left.sentences();
        Ok(survey)
    }
}

/// Reads a request. The mirror has no cluster id yet.
fn mirror_in(request: &AlterMirrorsRequest) -> Result<Mirror, String> {
    let patterns = |included: &[Str], excluded: &[Str]| NamePatterns {
        included: included.iter().map(ToString::to_string).collect(),
        excluded: excluded.iter().map(ToString::to_string).collect(),
    };
    let bootstrap_servers = request.source.as_deref().unwrap_or_default().to_owned();
    if bootstrap_servers.is_empty() {
        return Err("name the source's brokers with --from HOST:PORT".to_owned());
    }
    let properties =
        request.properties.iter().map(|entry| match std::str::from_utf8(&entry.value) {
            Ok(value) => Ok((entry.name.to_string(), value.to_owned())),
            Err(_) => Err(format!("the value of {} is not UTF-8", entry.name)),
        });
    let files = request.files.iter().map(|entry| (entry.name.to_string(), entry.value.to_vec()));
    Ok(Mirror {
        cluster_id: String::new(),
        connection: SourceConnection {
            bootstrap_servers,
            properties: properties.collect::<Result<_, _>>()?,
            files: files.collect(),
        },
        topics: patterns(&request.topics, &request.excluded_topics),
        groups: patterns(&request.groups, &request.excluded_groups),
        replication_factor: match request.replication_factor {
            -1 => None,
            factor @ 1.. => Some(factor),
            factor => {
                return Err(format!("the replication factor must be at least 1, not {factor}"));
            }
        },
    })
}

/// Returns the source's cluster id, unless the source is this cluster or mirrors it.
async fn other_cluster(
    image: &Image,
    source: &SourceView,
    listing: &Listing,
) -> Result<String, String> {
    let own = image.cluster_id.as_deref().unwrap_or_default();
    let Some(id) = listing.cluster_id.clone().filter(|id| !id.is_empty()) else {
        return Err(
            "the source does not tell its cluster id, so it cannot be told from another cluster"
                .to_owned(),
        );
    };
    if id == own {
        return Err(format!(
            "the source is this cluster, or another one with its cluster id ({id}); --from names the cluster to \
             copy from, and the two need different ids"
        ));
    }
    // Kafka would close the connection at the next question. Only an Ottla with mirrors has the feature.
    let features = within("its features", source.cluster.features(None)).await?;
    if features.all.get(MIRROR_VERSION).is_some_and(|feature| feature.level > 0)
        && within("its mirrors", source.cluster.mirror_sources()).await?.iter().any(|it| it == own)
    {
        return Err("the source mirrors this cluster, and two clusters cannot mirror each other; promote its \
                    topics and run 'ottla mirror stop' there first"
            .to_owned());
    }
    Ok(id)
}

/// Returns what is wrong with the patterns that this start has `added`. One with `*` may wait for topics
/// that come later, as long as something matches.
fn judge_patterns(
    added: &BTreeSet<String>,
    listing: &Listing,
    matching: &Matching,
    hidden: &BTreeSet<TopicName>,
    warnings: &mut Vec<String>,
) -> Vec<String> {
    let matches_nothing = |pattern: &&String| {
        let alone =
            NamePatterns { included: [(*pattern).clone()].into(), excluded: BTreeSet::new() };
        !listing
            .topics
            .keys()
            .chain(hidden)
            .any(|name| !listing.is_internal(name) && alone.matches(name))
    };
    let (internal, others): (Vec<&String>, Vec<&String>) =
        added.iter().filter(matches_nothing).partition(|pattern| listing.is_internal(pattern));
    let (wild, names): (Vec<&String>, Vec<&String>) =
        others.into_iter().partition(|it| it.contains('*'));
    let mut faults = Vec::from_iter(sentence(
        "internal topics hold the state of the source's brokers, and are never mirrored",
        internal,
        "",
    ));
    faults.extend(sentence(
        "the source has no such topics",
        names,
        "; in a name, only * stands for other characters",
    ));
    let is_nothing =
        [&matching.new, &matching.mirrored, &matching.taken].iter().all(|it| it.is_empty());
    if !is_nothing {
        warnings.extend(sentence("no topic of the source matches yet", wild, ""));
    } else if faults.is_empty() && hidden.is_empty() && !added.is_empty() {
        faults.push(format!(
            "no topic of the source matches {}, or all that do are excluded; the source lists only the topics that \
             its user may describe, so the user may lack READ and DESCRIBE_CONFIGS on topics",
            list(added)
        ));
    }
    faults
}

/// Notes the groups that match. Returns a sentence if the user lacks the right on some.
async fn survey_groups(
    source: &SourceView,
    mirror: &Mirror,
    survey: &mut Survey,
) -> Result<Option<String>, String> {
    if mirror.groups.included.is_subset(&mirror.groups.excluded) {
        return Ok(None);
    }
    let listed = source.groups().await?;
    survey.groups = listed
        .iter()
        .filter(|it| mirror.groups.matches(&it.group_id))
        .map(|it| it.group_id.clone())
        .collect();
    if listed.is_empty() {
        let hint = "the source lists no groups. If it has some, its user lacks DESCRIBE on them: Kafka then lists \
                    none, and reports no error";
        survey.warnings.push(hint.to_owned());
    } else if survey.groups.is_empty() {
        let patterns = list(&mirror.groups.included);
        let hint =
            format!("no group of the source matches {patterns}, or all that do are excluded");
        survey.warnings.push(hint);
    }
    survey.warnings.extend(sentence(
        "groups that the source does not list",
        named_in_full(mirror).into_iter().filter(|id| listed.iter().all(|it| it.group_id != **id)),
        "; their offsets are copied if it has any",
    ));
    let mut committing = survey.groups.clone();
    listed.iter().filter(|it| it.is_share()).for_each(|it| _ = committing.remove(&it.group_id));
    if committing.is_empty() {
        return Ok(None);
    }
    rights::on_groups(source, &committing).await
}

/// Warns if `given` adds groups after a promotion. The metadata does not say whether that was forced.
fn groups_after_promotion(image: &Image, given: &Mirror) -> Option<String> {
    let stored = &image.mirrors.sources.get(&given.cluster_id)?.groups;
    let mut topics = image.mirrors.topics_of(&given.cluster_id);
    let is_promoted = topics.any(|(_, it)| it.phase != MirrorPhase::Mirroring);
    let is_new = |it: &&String| !stored.included.contains(*it) || stored.excluded.contains(*it);
    let added = given.groups.included.difference(&given.groups.excluded).filter(is_new);
    sentence(
        "topics are promoted, and this copies the offsets of more groups",
        added.filter(|_| is_promoted),
        "; a job whose results 'promote --now' has aborted or left behind then skips their inputs here. \
         Leave such jobs out with --exclude-group, and set their offsets yourself",
    )
}

fn fewer_replicas(listing: &Listing, topics: &[TopicName], factor: usize) -> Option<String> {
    let has_more = |name: &&TopicName| {
        listing.topics.get(*name).is_some_and(|it| it.replication_factor > factor)
    };
    let before = format!(
        "topics get a replication factor of {factor} here, and have a higher one at the source"
    );
    sentence(&before, topics.iter().filter(has_more), "; --replication-factor chooses it")
}

fn response(
    source: &str,
    listing: &Listing,
    matching: &Matching,
    survey: &Survey,
) -> AlterMirrorsResponse {
    let known = matching.mirrored.iter().map(|name| AlteredMirroredTopic {
        name: name.as_str().into(),
        partitions: listing.topics.get(name).map_or(0, |topic| topic.partitions),
        ..Default::default()
    });
    let new = survey.new.iter().map(|topic| AlteredMirroredTopic {
        name: topic.name.as_str().into(),
        partitions: topic.partitions,
        is_new: true,
        configs: topic.configs.iter().map(|(key, value)| format!("{key}={value}").into()).collect(),
    });
    let mut topics: Vec<AlteredMirroredTopic> = known.chain(new).collect();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    AlterMirrorsResponse {
        source_cluster_id: source.into(),
        topics,
        groups: survey.groups.iter().map(Into::into).collect(),
        warnings: survey.warnings.iter().map(Into::into).collect(),
        not_taken_along: survey.not_taken_along.iter().map(Into::into).collect(),
        ..Default::default()
    }
}
