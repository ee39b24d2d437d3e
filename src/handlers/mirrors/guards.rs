//! The rights that requests about mirrors need.

use crate::guards::{Guarded, Needs, Verdict, whole};
use ottla_node::security::Rights;
use ottla_protocol::own::alter_mirrors::AlterMirrorsRequest;
use ottla_protocol::own::describe_mirrors::DescribeMirrorsRequest;
use ottla_protocol::own::verify_mirror::VerifyMirrorRequest;

whole! {
    DescribeMirrorsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
    AlterMirrorsRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    VerifyMirrorRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
}
