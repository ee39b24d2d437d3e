//! The names on a disk: the current ones, and the ones after a power failure.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Component, Path};

use super::seeded::Seeded;

/// The id of a file or directory, independent of its name.
pub type NodeId = u64;

/// A file or directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Node {
    /// A file, whose content is stored elsewhere.
    File(NodeId),
    /// A directory.
    Directory(NodeId),
}

type Names = BTreeMap<String, Node>;
type Directories = BTreeMap<NodeId, Names>;

/// The root directory.
const ROOT: NodeId = 0;

/// All names on a disk.
#[derive(Debug, Clone, Default)]
pub struct Tree {
    current: Directories,
    durable: Directories,
    unsynced: Vec<Change>,
    last_id: NodeId,
    /// The files that have ever had a second name.
    linked: BTreeSet<NodeId>,
    /// True if upper and lower case are the same in names, as on macOS.
    pub ignores_case: bool,
}

/// A change of names. The changes in one directory become durable in order.
#[derive(Debug, Clone)]
enum Change {
    Link { directory: NodeId, name: String, node: Node },
    Unlink { directory: NodeId, name: String },
    Rename { from: (NodeId, String), to: (NodeId, String), node: Node },
}

impl Tree {
    /// Returns the file or directory at `path`.
    pub fn find(&self, path: &Path) -> io::Result<Node> {
        let mut node = Node::Directory(ROOT);
        for component in path.components() {
            let name = match component {
                Component::Normal(name) => name.to_string_lossy(),
                Component::RootDir | Component::CurDir => continue,
                Component::ParentDir | Component::Prefix(_) => {
                    return Err(io::ErrorKind::InvalidInput.into());
                }
            };
            let Node::Directory(id) = node else {
                return Err(io::ErrorKind::NotADirectory.into());
            };
            let names = self.current.get(&id);
            let named = |names: &'_ Names| {
                let is_alike = |known: &&String| known.eq_ignore_ascii_case(&name);
                let known = names.keys().find(is_alike).filter(|_| self.ignores_case);
                names.get(&*name).or_else(|| names.get(known?)).copied()
            };
            node = names.and_then(named).ok_or(io::ErrorKind::NotFound)?;
        }
        Ok(node)
    }

    /// Returns the directory at `path`.
    pub fn find_directory(&self, path: &Path) -> io::Result<NodeId> {
        match self.find(path)? {
            Node::Directory(id) => Ok(id),
            Node::File(_) => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    /// Returns the entries of a directory.
    pub fn names(&self, directory: NodeId) -> impl Iterator<Item = (&String, &Node)> {
        self.current.get(&directory).into_iter().flatten()
    }

    /// Creates a file. Its name must be free.
    pub fn make_file(&mut self, path: &Path) -> io::Result<NodeId> {
        let (directory, name) = self.place(path)?;
        let id = self.new_id();
        self.change(Change::Link { directory, name, node: Node::File(id) });
        Ok(id)
    }

    /// Gives a file one more name, which must be free.
    pub fn link(&mut self, file: NodeId, path: &Path) -> io::Result<()> {
        if self.find(path).is_ok() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let (directory, name) = self.place(path)?;
        self.linked.insert(file);
        self.change(Change::Link { directory, name, node: Node::File(file) });
        Ok(())
    }

    /// Counts the names of a file; at least 1.
    pub fn links(&self, file: NodeId) -> u64 {
        if !self.linked.contains(&file) {
            return 1;
        }
        // Removed directories keep their entries, so the search begins at the root.
        let (mut links, mut waiting, mut seen) = (0, vec![ROOT], BTreeSet::new());
        while let Some(directory) = waiting.pop() {
            for (_, node) in self.names(directory) {
                match *node {
                    Node::File(id) => links += u64::from(id == file),
                    Node::Directory(id) => waiting.extend(seen.insert(id).then_some(id)),
                }
            }
        }
        links.max(1)
    }

    /// Creates a directory and its missing parents, durable at once.
    pub fn make_directories(&mut self, path: &Path) -> io::Result<()> {
        let missing: Vec<&Path> =
            path.ancestors().take_while(|above| self.find(above).is_err()).collect();
        for path in missing.into_iter().rev() {
            self.make_directory(path)?;
            let (directory, _) = self.place(path)?;
            self.sync(directory);
        }
        self.find_directory(path).map(|_| ())
    }

    /// Creates one directory, if it does not exist.
    pub fn make_directory(&mut self, path: &Path) -> io::Result<()> {
        if self.find(path).is_err() {
            let (directory, name) = self.place(path)?;
            let id = self.new_id();
            self.change(Change::Link { directory, name, node: Node::Directory(id) });
        }
        self.find_directory(path).map(|_| ())
    }

    /// Renames a file or directory.
    pub fn rename(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let node = self.find(from)?;
        match (node, self.find(to)) {
            (_, Err(error)) if error.kind() == io::ErrorKind::NotFound => {}
            (_, Err(error)) => return Err(error),
            (Node::File(_), Ok(Node::File(_))) => {}
            (Node::File(_), Ok(Node::Directory(_))) => {
                return Err(io::ErrorKind::IsADirectory.into());
            }
            (Node::Directory(_), Ok(Node::File(_))) => {
                return Err(io::ErrorKind::NotADirectory.into());
            }
            (Node::Directory(_), Ok(Node::Directory(id))) => {
                if self.names(id).next().is_some() {
                    return Err(io::ErrorKind::DirectoryNotEmpty.into());
                }
            }
        }
        let (from, to) = (self.place(from)?, self.place(to)?);
        self.change(Change::Rename { from, to, node });
        Ok(())
    }

    /// Removes a file's name.
    pub fn remove_file(&mut self, path: &Path) -> io::Result<()> {
        match self.find(path)? {
            Node::Directory(_) => Err(io::ErrorKind::IsADirectory.into()),
            Node::File(_) => self.unlink(path),
        }
    }

    /// Removes a directory's name, and with it all that is in it.
    pub fn remove_directory(&mut self, path: &Path) -> io::Result<()> {
        self.find_directory(path)?;
        self.unlink(path)
    }

    /// Makes the names in a directory durable.
    pub fn sync(&mut self, directory: NodeId) {
        for change in std::mem::take(&mut self.unsynced) {
            if change.directories().contains(&directory) {
                apply(&mut self.durable, &change);
            } else {
                self.unsynced.push(change);
            }
        }
    }

    /// Simulates a power failure: of each directory's unsynced changes only the first few survive.
    pub fn crash(&mut self, seeded: &mut Seeded) {
        let unsynced = std::mem::take(&mut self.unsynced);
        let mut left: BTreeMap<NodeId, u64> = BTreeMap::new();
        for change in &unsynced {
            *left.entry(change.home()).or_default() += 1;
        }
        for count in left.values_mut() {
            *count = seeded.below(*count + 1);
        }
        for change in unsynced {
            if let Some(count) = left.get_mut(&change.home()).filter(|count| **count > 0) {
                *count -= 1;
                apply(&mut self.durable, &change);
            }
        }
        self.current = self.durable.clone();
    }

    fn unlink(&mut self, path: &Path) -> io::Result<()> {
        let (directory, name) = self.place(path)?;
        self.change(Change::Unlink { directory, name });
        Ok(())
    }

    fn place(&self, path: &Path) -> io::Result<(NodeId, String)> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        let directory = self.find_directory(path.parent().unwrap_or(Path::new("")))?;
        Ok((directory, name.to_string_lossy().into_owned()))
    }

    fn change(&mut self, change: Change) {
        apply(&mut self.current, &change);
        self.unsynced.push(change);
    }

    fn new_id(&mut self) -> NodeId {
        self.last_id += 1;
        self.last_id
    }
}

impl Change {
    /// The directory with whose changes this one becomes durable in order.
    fn home(&self) -> NodeId {
        match self {
            Change::Link { directory, .. } | Change::Unlink { directory, .. } => *directory,
            Change::Rename { to, .. } => to.0,
        }
    }

    fn directories(&self) -> [NodeId; 2] {
        match self {
            Change::Link { directory, .. } | Change::Unlink { directory, .. } => {
                [*directory, *directory]
            }
            Change::Rename { from, to, .. } => [from.0, to.0],
        }
    }
}

fn apply(directories: &mut Directories, change: &Change) {
    match change {
        Change::Link { directory, name, node } => {
            directories.entry(*directory).or_default().insert(name.clone(), *node);
        }
        Change::Unlink { directory, name } => {
            directories.entry(*directory).or_default().remove(name);
        }
        Change::Rename { from, to, node } => {
            let names = directories.entry(from.0).or_default();
            if names.get(&from.1) == Some(node) {
                names.remove(&from.1);
            }
            directories.entry(to.0).or_default().insert(to.1.clone(), *node);
        }
    }
}
