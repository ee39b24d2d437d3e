//! The rights that requests about mirrors need.

use crate::broker::handlers::guards::{Guarded, Needs, Verdict, whole};
use crate::broker::security::Rights;
use crate::protocol::own::alter_mirrors::AlterMirrorsRequest;
use crate::protocol::own::describe_mirrors::DescribeMirrorsRequest;
use crate::protocol::own::verify_mirror::VerifyMirrorRequest;

whole! {
    DescribeMirrorsRequest, Describe Cluster, ClusterAuthorizationFailed + error_message;
    AlterMirrorsRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
    VerifyMirrorRequest, Alter Cluster, ClusterAuthorizationFailed + error_message;
}
