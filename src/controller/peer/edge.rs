//! Converts today's messages to the version that two nodes have agreed on, and back. Some requests
//! are too new for a peer.

use std::io;

use crate::machine::{AlterMirrors, Command};
use crate::peer::build::{
    AGREED_TIME, COMPARED_LOGS, CONFIRMED_EPOCHS, DISASTER_RECOVERY, FIRST, KNOWN_BROKERS,
    MIRROR_HALTS, MIRRORS, OLD_COPIES, PARTIAL_LOGS, TAKEOVER,
};
use crate::peer::frame::{self, frame};
use crate::peer::message::{PeerRequest, PeerResponse, Submission};
use crate::peer::version5;

/// Returns the first version that knows the request.
pub fn since(request: &PeerRequest) -> u16 {
    match request {
        PeerRequest::Submit(submission) | PeerRequest::SubmitOnce(_, submission) => {
            since_command(submission)
        }
        PeerRequest::Ping
        | PeerRequest::AppendEntries(_)
        | PeerRequest::Vote(_)
        | PeerRequest::InstallSnapshot(_)
        | PeerRequest::Form(_)
        | PeerRequest::Bind { .. }
        | PeerRequest::Join(_)
        | PeerRequest::Heartbeat(_)
        | PeerRequest::DescribeQuorum => FIRST,
        PeerRequest::Vouch(_)
        | PeerRequest::Disown(_)
        | PeerRequest::ChangeQuorum { .. }
        | PeerRequest::WhoLeads => 6,
        PeerRequest::DescribeTakeover | PeerRequest::FetchKafkaMetadata { .. } => TAKEOVER,
        PeerRequest::AgreeOnTime { .. } => AGREED_TIME,
        PeerRequest::DescribeLog => COMPARED_LOGS,
        PeerRequest::DescribeRegistration(_) => OLD_COPIES,
        PeerRequest::ConfirmLeaderEpochs(_) => CONFIRMED_EPOCHS,
    }
}

fn since_command(submission: &Submission) -> u16 {
    match submission.command {
        Command::FormCluster { .. }
        | Command::RegisterBroker(_)
        | Command::UnfenceBroker { .. }
        | Command::FenceBroker { .. }
        | Command::BeginControlledShutdown { .. }
        | Command::CompleteControlledShutdown { .. }
        | Command::UnregisterBroker { .. }
        | Command::AlterPartition(_)
        | Command::CreateTopics { .. }
        | Command::DeleteTopics { .. }
        | Command::CreatePartitions { .. }
        | Command::ElectLeaders { .. }
        | Command::AllocateProducerIds { .. }
        | Command::ReportLogEnds { .. }
        | Command::ReportPartialLogs { .. }
        | Command::Tick
        | Command::AlterConfigs(_)
        | Command::DirectoriesOffline { .. }
        | Command::AssignDirectories { .. } => FIRST,
        Command::UpdateFeatures { .. }
        | Command::LeaveIsrs { .. }
        | Command::AlterAccess(_)
        | Command::ReassignPartitions { .. }
        | Command::CordonDirectories { .. }
        | Command::Balance(_) => 6,
        Command::AlterMirrors(AlterMirrors::ReportDivergence { .. }) => MIRROR_HALTS,
        Command::AlterMirrors(
            AlterMirrors::StartStandby(_)
            | AlterMirrors::FollowAccess { .. }
            | AlterMirrors::Truncate { .. },
        )
        | Command::Restore(_) => DISASTER_RECOVERY,
        Command::AlterMirrors(_) => MIRRORS,
        Command::ReportKnownBrokers(_) => KNOWN_BROKERS,
    }
}

/// Encodes a request as a frame.
pub fn request(version: u16, correlation_id: u64, request: &PeerRequest) -> io::Result<Vec<u8>> {
    match request {
        PeerRequest::Submit(submission)
            if version < PARTIAL_LOGS
                && let Command::ReportPartialLogs { node_id, broker_epoch, ref logs } =
                    submission.command =>
        {
            let logs = logs.iter().map(|(log, _)| log.clone()).collect();
            let command = Command::ReportLogEnds { node_id, broker_epoch, logs };
            frame(
                correlation_id,
                &PeerRequest::Submit(Submission { command, ..submission.clone() }),
            )
        }
        // Version 5 does not recognize repeated commands and carries out each one that arrives.
        PeerRequest::SubmitOnce(_, submission) if version == FIRST => {
            frame(correlation_id, &PeerRequest::Submit(submission.clone()))
        }
        _ => frame(correlation_id, request),
    }
}

/// Encodes an answer as a frame.
pub fn response(version: u16, correlation_id: u64, response: PeerResponse) -> io::Result<Vec<u8>> {
    match version {
        FIRST => frame(correlation_id, &version5::Response::from(response)),
        _ => frame(correlation_id, &response),
    }
}

pub fn read_response(version: u16, body: &[u8]) -> io::Result<PeerResponse> {
    match version {
        FIRST => Ok(frame::decode::<version5::Response>(body)?.into()),
        _ => frame::decode(body),
    }
}
