//! The state of the view: the known cluster, the part that is shown, and the keys.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use ratatui::crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

use crate::watch::poll::{CountedGroup, Polled};
use crate::watch::table::{Cell, Table};
use ottla_client::{ClientFailure, Metadata, PartitionMetadata};
use ottla_protocol::own::describe_timeline::DescribedEvent;
use ottla_types::{Monotonic, NodeId, TopicName, TopicPartition};

/// The most events that are kept for scrolling back.
const KEPT_EVENTS: usize = 2_000;

/// A pane that can be scrolled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Pane {
    Partitions,
    Groups,
    Timeline,
}

/// The effect of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pressed {
    Stay,
    Quit,
}

/// The whole state of the view.
#[derive(Debug)]
pub struct View {
    pub cluster_id: String,
    pub controller: Option<NodeId>,
    /// The age of everything that is shown, if it may be out of date.
    pub age: Option<Duration>,
    /// Every broker ever seen: address, state, and the numbers of leaderships, replicas in sync and
    /// all replicas.
    pub brokers: Table<NodeId>,
    /// Every partition: leader, epoch, replicas, ISR.
    pub partitions: Table<TopicPartition>,
    /// Every group: state, partitions, lag.
    pub groups: Table<String>,
    /// The events in the cluster, the newest last.
    pub events: VecDeque<DescribedEvent>,
    /// The number of events received so far.
    pub events_seen: usize,
    /// The number of partitions with replicas that are not in sync.
    pub under_replicated: usize,
    /// The number of partitions without a leader.
    pub offline: usize,
    /// The errors of the last round and of the last query of groups, if they failed.
    pub trouble: [Option<String>; 2],
    /// Only topics whose names contain this are shown.
    pub filter: String,
    /// True while typed keys go into the filter.
    pub is_typing: bool,
    /// The pane that the arrow keys scroll.
    pub focus: Pane,
    /// The scroll position of each pane in rows; of the timeline in events, counted back from the
    /// newest.
    pub scrolled: BTreeMap<Pane, usize>,
    /// The number of rows that fit into each pane, as of the last drawing.
    pub heights: BTreeMap<Pane, usize>,
    with_internal: bool,
    internal: BTreeSet<TopicName>,
    addresses: BTreeMap<NodeId, String>,
    is_touched: bool,
}

impl View {
    /// Creates a view of a cluster about which nothing is known yet.
    pub fn new(filter: String) -> View {
        View {
            cluster_id: String::new(),
            controller: None,
            age: None,
            brokers: Table::default(),
            partitions: Table::default(),
            groups: Table::default(),
            events: VecDeque::new(),
            events_seen: 0,
            under_replicated: 0,
            offline: 0,
            trouble: [None, None],
            filter,
            is_typing: false,
            focus: Pane::Partitions,
            scrolled: BTreeMap::new(),
            heights: BTreeMap::new(),
            with_internal: false,
            internal: BTreeSet::new(),
            addresses: BTreeMap::new(),
            is_touched: true,
        }
    }

    /// Updates the view with the result of a round.
    pub fn update(&mut self, now: Monotonic, polled: Result<Polled, ClientFailure>) {
        self.is_touched = true;
        let polled = match polled {
            Ok(polled) => polled,
            Err(failure) => {
                self.trouble[0] = Some(failure.to_string());
                return;
            }
        };
        self.trouble[0] = None;
        let metadata = &*polled.metadata;
        self.cluster_id = metadata.cluster_id.clone().unwrap_or_default();
        self.controller = metadata.controller;
        self.age = polled.age;
        let internal = metadata.topics.iter().filter(|(_, topic)| topic.is_internal);
        self.internal = internal.map(|(name, _)| name.clone()).collect();
        self.update_brokers(now, metadata);
        let all = || partitions(metadata);
        self.under_replicated = all().filter(|(_, p)| p.isr.len() < p.replicas.len()).count();
        self.offline = all().filter(|(_, partition)| partition.leader.is_none()).count();
        self.partitions.fill(now, all().map(|(name, partition)| (name, cells(partition))));
        let scrolled = self.scrolled.entry(Pane::Timeline).or_default();
        if *scrolled > 0 {
            // Someone who reads older events keeps seeing them.
            *scrolled += polled.events.len();
        }
        self.events_seen += polled.events.len();
        self.events.extend(polled.events);
        while self.events.len() > KEPT_EVENTS {
            self.events.pop_front();
        }
    }

    fn update_brokers(&mut self, now: Monotonic, metadata: &Metadata) {
        let up = &metadata.brokers;
        self.addresses.extend(up.iter().map(|(node, address)| (*node, address.to_string())));
        // Metadata lists only brokers in service. The others are known from replica lists and
        // earlier rounds.
        let mut counts: BTreeMap<NodeId, [usize; 3]> =
            self.addresses.keys().map(|node| (*node, [0; 3])).collect();
        for (_, partition) in partitions(metadata) {
            for (column, nodes) in
                [partition.leader.as_slice(), &partition.isr, &partition.replicas]
                    .iter()
                    .enumerate()
            {
                for node in *nodes {
                    counts.entry(*node).or_default()[column] += 1;
                }
            }
        }
        let rows = counts.into_iter().map(|(node, [leads, in_sync, replicas])| {
            let address = self.addresses.get(&node).cloned().unwrap_or_default();
            let state = if up.contains_key(&node) { "up" } else { "DOWN" };
            let numbers = [leads, in_sync, replicas].map(|number| number.to_string());
            (node, [&[address, state.to_owned()][..], &numbers].concat())
        });
        self.brokers.fill(now, rows);
    }

    /// Updates the groups, or notes why they could not be queried.
    pub fn count(&mut self, now: Monotonic, groups: Result<Vec<CountedGroup>, ClientFailure>) {
        self.is_touched = true;
        match groups {
            Ok(groups) => {
                self.trouble[1] = None;
                let number = |number: Option<i64>| number.map_or("-".to_owned(), |n| n.to_string());
                let rows = groups.into_iter().map(|group| {
                    let partitions = group.partitions.and_then(|count| i64::try_from(count).ok());
                    (group.id, vec![group.state, number(partitions), number(group.lag)])
                });
                self.groups.fill(now, rows);
            }
            Err(failure) => self.trouble[1] = Some(failure.to_string()),
        }
    }

    /// Forces a redraw, e.g. after the terminal was resized.
    pub fn touch(&mut self) {
        self.is_touched = true;
    }

    /// True if something is new or flashes, so that the screen must be drawn.
    pub fn is_due(&mut self, now: Monotonic) -> bool {
        std::mem::take(&mut self.is_touched)
            || self.brokers.is_restless(now)
            || self.partitions.is_restless(now)
            || self.groups.is_restless(now)
    }

    /// True if the filter and the setting for internal topics let the topic through.
    pub fn shows(&self, topic: &str) -> bool {
        topic.contains(&self.filter) && (self.with_internal || !self.internal.contains(topic))
    }

    pub fn shown_partitions(&self) -> impl Iterator<Item = (&TopicPartition, &[Cell])> {
        self.partitions.rows().filter(|(partition, _)| self.shows(&partition.topic))
    }

    /// The events that are shown, the newest first. Events about no topic, or about too many to
    /// name them, are always shown, because they may concern any topic.
    pub fn shown_events(&self) -> impl Iterator<Item = &DescribedEvent> {
        self.shown_of_newest(self.events.len())
    }

    /// The ones among the newest `events` that are shown, the newest first.
    pub fn shown_of_newest(&self, events: usize) -> impl Iterator<Item = &DescribedEvent> {
        let is_shown = |event: &&DescribedEvent| match event.facts.topic.as_deref() {
            Some(topic) => self.shows(topic),
            None => true,
        };
        self.events.iter().rev().take(events).filter(is_shown)
    }

    /// Handles a key.
    pub fn press(&mut self, key: KeyEvent) -> Pressed {
        self.is_touched = true;
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return if key.code == KeyCode::Char('c') { Pressed::Quit } else { Pressed::Stay };
        }
        if self.is_typing {
            self.type_filter(key.code);
            return Pressed::Stay;
        }
        let page = self.heights.get(&self.focus).copied().unwrap_or(1).max(1);
        match key.code {
            KeyCode::Char('q') => return Pressed::Quit,
            KeyCode::Char('/') => self.is_typing = true,
            KeyCode::Esc => self.filter.clear(),
            KeyCode::Char('i') => self.with_internal = !self.with_internal,
            KeyCode::Tab => {
                self.focus = match self.focus {
                    Pane::Partitions => Pane::Groups,
                    Pane::Groups => Pane::Timeline,
                    Pane::Timeline => Pane::Partitions,
                }
            }
            KeyCode::Up | KeyCode::Char('k') => self.scroll(-1),
            KeyCode::Down | KeyCode::Char('j') => self.scroll(1),
            KeyCode::PageUp => self.scroll(-page.cast_signed()),
            KeyCode::PageDown | KeyCode::Char(' ') => self.scroll(page.cast_signed()),
            KeyCode::Home => self.scroll(isize::MIN),
            KeyCode::End => self.scroll(isize::MAX),
            _ => {}
        }
        Pressed::Stay
    }

    fn type_filter(&mut self, key: KeyCode) {
        match key {
            KeyCode::Char(letter) => self.filter.push(letter),
            KeyCode::Backspace => {
                self.filter.pop();
            }
            KeyCode::Esc => {
                self.filter.clear();
                self.is_typing = false;
            }
            KeyCode::Enter => self.is_typing = false,
            _ => {}
        }
        self.scrolled.clear();
    }

    /// Scrolls the focused pane down by this number of rows. The timeline starts at its end.
    fn scroll(&mut self, rows: isize) {
        let height = self.heights.get(&self.focus).copied().unwrap_or(1);
        let (rows, most) = match self.focus {
            Pane::Partitions => (rows, self.shown_partitions().count().saturating_sub(height)),
            Pane::Groups => (rows, self.groups.len().saturating_sub(height)),
            Pane::Timeline => {
                (rows.saturating_neg(), self.shown_events().count().saturating_sub(1))
            }
        };
        let scrolled = self.scrolled.entry(self.focus).or_default();
        *scrolled = scrolled.saturating_add_signed(rows).min(most);
    }
}

fn partitions(metadata: &Metadata) -> impl Iterator<Item = (TopicPartition, &PartitionMetadata)> {
    metadata.topics.iter().flat_map(|(topic, found)| {
        let name = |index| TopicPartition { topic: topic.clone(), partition: index };
        found.partitions.iter().map(move |(index, partition)| (name(*index), partition))
    })
}

/// The cells of a partition: leader, epoch, replicas, ISR.
fn cells(partition: &PartitionMetadata) -> Vec<String> {
    let nodes = |nodes: &[NodeId]| {
        let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
        nodes.join(",")
    };
    // Sorted, because the order in which the leader reports the ISR has no meaning.
    let mut isr = partition.isr.clone();
    isr.sort_unstable();
    vec![
        partition.leader.map_or("none".to_owned(), |leader| leader.to_string()),
        partition.leader_epoch.to_string(),
        nodes(&partition.replicas),
        nodes(&isr),
    ]
}

#[cfg(test)]
pub mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;
    use ottla_client::TopicMetadata;
    use ottla_net::transport::HostPort;
    use ottla_protocol::own::describe_timeline::TimelineEvent;
    use ottla_types::{LeaderEpoch, PartitionId, TopicId};

    pub fn at(ms: u64) -> Monotonic {
        Monotonic(Duration::from_millis(ms))
    }

    /// The result of a round with two topics, an internal one and an event. Of three brokers, those
    /// in `up` are running.
    pub fn polled(up: &[i32]) -> Polled {
        let all = [1, 2, 3].map(NodeId);
        let up: Vec<NodeId> = up.iter().copied().map(NodeId).collect();
        let partition = |preferred: usize| {
            let leader = Some(all[preferred]).filter(|node| up.contains(node));
            PartitionMetadata {
                leader: leader.or(up.first().copied()),
                leader_epoch: LeaderEpoch(i32::from(leader.is_none())),
                replicas: all.to_vec(),
                isr: up.iter().rev().copied().collect(),
            }
        };
        let topic = |is_internal, leaders: &[usize]| TopicMetadata {
            error: None,
            id: TopicId::ZERO,
            is_internal,
            partitions: (0..)
                .map(PartitionId)
                .zip(leaders.iter().copied().map(partition))
                .collect(),
        };
        let topics = [
            ("orders", topic(false, &[0, 1])),
            ("payments", topic(false, &[2])),
            ("__consumer_offsets", topic(true, &[1])),
        ];
        let address = |node: &NodeId| (*node, HostPort::new(format!("b{node}"), 9092));
        let metadata = Metadata {
            cluster_id: Some("c".to_owned()),
            controller: up.first().copied(),
            brokers: up.iter().map(address).collect(),
            topics: topics.map(|(name, topic)| (TopicName::new(name), topic)).into(),
        };
        let facts = TimelineEvent {
            id: 10 - up.len() as i64,
            at_ms: 1_709_208_184_530,
            topic: Some("orders".into()),
            ..TimelineEvent::default()
        };
        let sentence = "orders-0: leader 1 → 3, because broker 1's connection broke".into();
        let events = vec![DescribedEvent { sentence, facts }];
        Polled { metadata: Arc::new(metadata), age: None, events }
    }

    pub fn counted(groups: usize) -> Vec<CountedGroup> {
        let group = |index: usize| CountedGroup {
            id: if index == 0 { "bar".to_owned() } else { format!("group-{index}") },
            state: "Stable".to_owned(),
            partitions: Some(3),
            lag: Some(7),
        };
        (0..groups).map(group).collect()
    }

    /// A view of a healthy cluster with one group.
    pub fn view() -> View {
        let mut view = View::new(String::new());
        view.update(at(0), Ok(polled(&[1, 2, 3])));
        view.count(at(0), Ok(counted(1)));
        view
    }

    fn press(view: &mut View, keys: impl IntoIterator<Item = KeyCode>) {
        for key in keys {
            assert_eq!(view.press(KeyEvent::from(key)), Pressed::Stay, "{key:?}");
        }
    }

    #[test]
    fn topic_filter_applies_while_typing() {
        let mut view = view();
        let shown = |view: &View| {
            let names = view.shown_partitions().map(|(name, _)| name.to_string());
            (names.collect::<Vec<_>>().join(" "), view.shown_events().count())
        };
        let all = ("orders-0 orders-1 payments-0".to_owned(), 1);
        assert_eq!(shown(&view), all);
        press(&mut view, "/payq".chars().map(KeyCode::Char));
        assert_eq!(shown(&view), (String::new(), 0), "q is a letter here");
        press(&mut view, [KeyCode::Backspace, KeyCode::Enter]);
        assert_eq!(shown(&view), ("payments-0".to_owned(), 0));
        press(&mut view, [KeyCode::Esc]);
        assert_eq!(shown(&view), all);
        press(&mut view, [KeyCode::Char('i')]);
        assert_eq!(shown(&view).0, format!("__consumer_offsets-0 {}", all.0));
    }

    #[test]
    fn scrolling_stops_at_the_ends_of_each_pane() {
        let mut view = view();
        view.heights = [(Pane::Partitions, 2), (Pane::Groups, 10), (Pane::Timeline, 4)].into();
        view.count(at(0), Ok(counted(25)));
        for _ in 0..5 {
            view.update(at(0), Ok(polled(&[1, 2, 3])));
        }
        use KeyCode::{Down, End, Home, PageDown, PageUp, Tab, Up};
        for (pane, keys) in [
            (
                Pane::Partitions,
                vec![(Up, 0), (Down, 1), (Down, 1), (Home, 0), (End, 1), (PageUp, 0)],
            ),
            (Pane::Groups, vec![(PageDown, 10), (PageDown, 15), (Up, 14), (Home, 0)]),
            (
                Pane::Timeline,
                vec![(Down, 0), (Up, 1), (PageUp, 5), (PageUp, 5), (End, 0), (Home, 5)],
            ),
        ] {
            assert_eq!(view.focus, pane);
            for (key, expected) in keys {
                press(&mut view, [key]);
                let scrolled = view.scrolled.get(&pane).copied();
                assert_eq!(scrolled, Some(expected), "{pane:?} after {key:?}");
            }
            press(&mut view, [Tab]);
        }
        view.update(at(0), Ok(polled(&[1, 2, 3])));
        assert_eq!(view.scrolled[&Pane::Timeline], 6, "who reads what is past stays there");
    }

    #[test]
    fn q_and_ctrl_c_quit() {
        for key in [
            KeyEvent::from(KeyCode::Char('q')),
            KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL),
        ] {
            assert_eq!(view().press(key), Pressed::Quit);
        }
    }

    #[test]
    fn redraw_is_due_only_after_a_change_or_while_flashing() {
        let mut view = view();
        assert!(view.is_due(at(0)));
        assert!(!view.is_due(at(1)));
        view.update(at(10), Ok(polled(&[2, 3])));
        assert!(view.is_due(at(11)) && view.is_due(at(1000)));
        assert!(!view.is_due(at(10_000)));
    }
}
