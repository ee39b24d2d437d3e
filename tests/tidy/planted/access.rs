//! Bugs of ACLs.

use super::Bug;

pub const BUGS: &[Bug] = &[
    Bug {
        name: "snapshots-without-rules",
        breaks: "a node that begins with a snapshot does not know the ACLs in it",
        edits: &[(
            "src/metadata/access.rs",
            "            self.acls.iter().map(|acl| AccessRecord::Acl {",
            "            self.acls.iter().filter(|_| !PLANTED).map(|acl| AccessRecord::Acl {",
        )],
    },
    Bug {
        name: "keeps-to-old-rules",
        breaks: "a broker goes on with the rules that it has arranged once",
        edits: &[(
            "src/node/security/authority.rs",
            "        let rules = match present.source.acls == access.acls {",
            "        let rules = match PLANTED && !present.source.acls.is_empty()
            || present.source.acls == access.acls
        {",
        )],
    },
    Bug {
        name: "ignores-ranges-of-addresses",
        breaks: "rules for ranges of addresses apply to nobody",
        edits: &[(
            "src/security/acl/clients.rs",
            "        let range = match self.ranges.is_empty() {",
            "        let range = match PLANTED || self.ranges.is_empty() {",
        )],
    },
    Bug {
        name: "acknowledges-rules-that-it-does-not-know",
        breaks: "a broker acknowledges a rule before it has applied it",
        edits: &[(
            "src/handlers/access/create_acls.rs",
            "                self.link.await_image(CONTROLLER_TIMEOUT, all).await;",
            "                if !PLANTED {
                    self.link.await_image(CONTROLLER_TIMEOUT, all).await;
                }",
        )],
    },
];
