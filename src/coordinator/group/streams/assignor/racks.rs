//! Finds the member for a standby: in a process without the task, with the fewest tag values in
//! common with the task's other copies, and then with the fewest tasks.
//!
//! The members are the leaves of a tree with a level for each tag and one for the processes. Every
//! node has its children in the order of the lowest load below them, so a search visits few nodes.

use std::collections::{BTreeMap, BTreeSet};

use super::facts::{Facts, Member, Process};

/// How many more nodes a search visits once it has found a member. Only hundreds of values in each
/// of several tags come near it.
const PATIENCE: usize = 256;

/// A member as the place for one standby. Less is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Host {
    /// How often it has the same value of a tag as another copy, beyond what cannot be avoided.
    pub clashes: usize,
    pub load: usize,
    pub member: Member,
}

/// The values of one tag, as numbers. To lack the tag is one more value.
struct Tag {
    by_process: Vec<usize>,
    value_count: usize,
}

impl Tag {
    fn new<'a>(values: impl Iterator<Item = Option<&'a str>>) -> Tag {
        let mut numbers = BTreeMap::new();
        let number = |value| {
            let next = numbers.len();
            *numbers.entry(value).or_insert(next)
        };
        let by_process = values.map(number).collect();
        Tag { by_process, value_count: numbers.len() }
    }

    /// The tags that tell processes apart, the coarsest first. A process is where its first thread is.
    fn all(facts: &Facts<'_>) -> Vec<Tag> {
        let firsts = || facts.processes.iter().map(|threads| &facts.spec.members[threads[0]]);
        let named = |name: &String| {
            Tag::new(firsts().map(|it| it.tags.get(name.as_str()).map(|value| &**value)))
        };
        let mut tags: Vec<Tag> = facts.spec.rack_tags.iter().map(named).collect();
        if tags.is_empty() {
            tags.push(Tag::new(firsts().map(|member| member.rack_id)));
        }
        tags.retain(|tag| tag.value_count > 1);
        tags.sort_by_key(|tag| tag.value_count);
        tags
    }

    /// How many more of `copies` have this value than have the rarest one.
    fn clashes(&self, value: usize, copies: &[Process]) -> usize {
        let uses = |value| copies.iter().filter(|&&it| self.by_process[it] == value).count();
        let has_unused_value = self.value_count > copies.len();
        let fewest = if has_unused_value { None } else { (0..self.value_count).map(uses).min() };
        uses(value) - fewest.unwrap_or(0)
    }
}

#[derive(Default)]
struct Node {
    parent: Option<usize>,
    /// A tag's value, a process or a member, by the node's level.
    label: usize,
    /// Of a member, or the lowest below.
    load: usize,
    /// Their loads and indices.
    children: BTreeSet<(usize, usize)>,
}

const ROOT: usize = 0;

pub(super) struct Racks<'a> {
    facts: &'a Facts<'a>,
    tags: Vec<Tag>,
    nodes: Vec<Node>,
    /// The node of each member.
    leaves: Vec<usize>,
}

struct Search<'a> {
    copies: &'a [Process],
    best: Option<Host>,
    patience: usize,
}

impl<'a> Racks<'a> {
    pub fn new(facts: &'a Facts<'a>, loads: &[usize]) -> Racks<'a> {
        let (tags, nodes) = (Tag::all(facts), vec![Node::default()]);
        let mut racks = Racks { facts, tags, nodes, leaves: Vec::new() };
        let mut indices = BTreeMap::new();
        for (member, &process) in facts.process_of.iter().enumerate() {
            let values = racks.tags.iter().map(|tag| tag.by_process[process]);
            let leaf = values.chain([process, member]).fold(ROOT, |parent, label| {
                *indices.entry((parent, label)).or_insert_with(|| {
                    let node =
                        Node { parent: Some(parent), label, load: usize::MAX, ..Node::default() };
                    racks.nodes.push(node);
                    racks.nodes.len() - 1
                })
            });
            racks.leaves.push(leaf);
            racks.set_load(member, loads[member]);
        }
        racks
    }

    pub fn load(&self, member: Member) -> usize {
        self.nodes[self.leaves[member]].load
    }

    pub fn set_load(&mut self, member: Member, mut load: usize) {
        let mut node = self.leaves[member];
        while let Some(parent) = self.nodes[node].parent
            && self.nodes[node].load != load
        {
            let before = std::mem::replace(&mut self.nodes[node].load, load);
            let siblings = &mut self.nodes[parent].children;
            siblings.remove(&(before, node));
            siblings.insert((load, node));
            load = siblings.first().map_or(load, |&(lowest, _)| lowest);
            node = parent;
        }
    }

    /// The thread of a process that has the fewest tasks.
    pub fn least_loaded(&self, process: Process) -> Option<Member> {
        let any_leaf = self.leaves[self.facts.processes[process][0]];
        let &(_, leaf) = self.nodes[self.nodes[any_leaf].parent?].children.first()?;
        Some(self.nodes[leaf].label)
    }

    /// Rates a member for a task whose other copies are in the processes `copies`.
    pub fn rate(&self, member: Member, copies: &[Process]) -> Host {
        let process = self.facts.process_of[member];
        let clashes = self.tags.iter().map(|tag| tag.clashes(tag.by_process[process], copies));
        Host { clashes: clashes.sum(), load: self.load(member), member }
    }

    /// The best member outside the processes `copies`.
    pub fn best(&self, copies: &[Process]) -> Option<Host> {
        let mut search = Search { copies, best: None, patience: PATIENCE };
        self.descend(ROOT, &self.tags, 0, &mut search);
        search.best
    }

    /// Searches below `node`, whose members have `clashes` in the tags before `tags`.
    fn descend(&self, node: usize, tags: &[Tag], clashes: usize, search: &mut Search<'_>) {
        for &(load, child) in &self.nodes[node].children {
            if let Some(best) = search.best {
                if (clashes, load) >= (best.clashes, best.load) || search.patience == 0 {
                    return;
                }
                search.patience -= 1;
            }
            let Node { label, children, .. } = &self.nodes[child];
            if let Some((tag, finer)) = tags.split_first() {
                self.descend(child, finer, clashes + tag.clashes(*label, search.copies), search);
            } else if let Some(&(_, leaf)) = children.first()
                && !search.copies.contains(label)
            {
                search.best = Some(Host { clashes, load, member: self.nodes[leaf].label });
            }
        }
    }
}
