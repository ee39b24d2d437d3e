//! `delegation-tokens`: `kafka-delegation-tokens.sh` by its flags and its output.

use std::fmt::Write as _;
use std::io::Write;
use std::process::ExitCode;

use anyhow::{Context, bail};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use clap::{ArgGroup, Args};
use serde_json::{Value, json};

use crate::connection::{CommandConfigArgs, ConnectionArgs, connect, warn_of_unknown};
use crate::date_format::DateFormat;
use crate::output::{self, json_text};
use ottla_client::tokens::KnownToken;
use ottla_client::{ClientFailure, Cluster, ClusterOptions};
use ottla_types::text::printable;
use ottla_types::{ErrorCode, TimestampMs};

const DATES: &str = "yyyy-MM-dd'T'HH:mm";

/// Create, list, renew and expire delegation tokens, by which programs act for a user
#[derive(Debug, Clone, Args)]
#[command(group = ArgGroup::new("action").required(true).args(["create", "renew", "expire", "describe"]))]
pub struct DelegationTokensArgs {
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    config_file: CommandConfigArgs,

    /// Create a token, and print its password (HMAC)
    #[arg(long, conflicts_with_all = ["hmac", "renew_time_period", "expiry_time_period"])]
    create: bool,
    /// Renew a token
    #[arg(long, requires = "hmac", conflicts_with_all = ["renewer_principal", "max_life_time_period", "expiry_time_period", "owner_principal"])]
    renew: bool,
    /// Expire a token, at once or soon
    #[arg(long, requires = "hmac", conflicts_with_all = ["renewer_principal", "max_life_time_period", "renew_time_period", "owner_principal"])]
    expire: bool,
    /// List tokens with their passwords: your own, and others that you may see
    #[arg(long, conflicts_with_all = ["hmac", "max_life_time_period", "renew_time_period", "expiry_time_period"])]
    describe: bool,

    /// Print JSON, with --describe
    #[arg(long, conflicts_with_all = ["create", "renew", "expire"])]
    json: bool,
    /// With --create: for whom, instead of yourself; with --describe: whose tokens. As User:ada
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    owner_principal: Vec<String>,
    /// With --create: who else may renew and expire the token
    #[arg(long, value_name = "PRINCIPAL", value_parser = principal)]
    renewer_principal: Vec<String>,
    /// With --create: the longest time that the token can last; -1 for the brokers' own
    /// (delegation.token.max.lifetime.ms)
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    max_life_time_period: i64,
    /// With --renew: how long it lasts from now on; -1 for the brokers' own
    /// (delegation.token.expiry.time.ms)
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    renew_time_period: i64,
    /// With --expire: how long it still lasts; -1 ends it at once
    #[arg(long, value_name = "MS", default_value_t = -1, allow_negative_numbers = true)]
    expiry_time_period: i64,
    /// The token's password
    #[arg(long, value_parser = password)]
    hmac: Option<Password>,
}

/// A token's password as it was typed, and its bytes.
#[derive(Debug, Clone)]
struct Password {
    typed: String,
    bytes: Vec<u8>,
}

fn password(text: &str) -> Result<Password, String> {
    let bytes = BASE64.decode(text.trim());
    let bytes = bytes.map_err(|_| "it is not the HMAC of a token, which is base64".to_owned())?;
    Ok(Password { typed: text.trim().to_owned(), bytes })
}

fn principal(text: &str) -> Result<String, String> {
    let text = text.trim();
    match text.starts_with("User:") {
        true => Ok(text.to_owned()),
        false => Err(format!("tokens are for users; write User:{text}")),
    }
}

pub(super) async fn run(args: DelegationTokensArgs) -> anyhow::Result<ExitCode> {
    if args.create && args.owner_principal.len() > 1 {
        bail!("a token has one owner: name one --owner-principal");
    }
    let properties = args.config_file.properties()?;
    warn_of_unknown(&properties);
    let servers = args.connection.servers(&properties)?;
    let options =
        ClusterOptions::from_properties(&servers, "ottla-delegation-tokens", &properties)?;
    let cluster = connect(options).await?;
    let text = hinted(act(&args, &cluster).await)?;
    output::stdout().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

async fn act(args: &DelegationTokensArgs, cluster: &Cluster) -> Result<String, ClientFailure> {
    if args.create {
        let owner = args.owner_principal.first().map(String::as_str);
        let (renewers, lasts) = (&args.renewer_principal, args.max_life_time_period);
        let token = cluster.create_token(owner, renewers, lasts).await?;
        let listed = table(std::slice::from_ref(&token));
        let id = printable(&token.id);
        return Ok(format!("Created delegation token with tokenId : {id}\n{listed}"));
    }
    let Some(password) = &args.hmac else {
        let tokens = cluster.describe_tokens(&args.owner_principal).await?;
        if args.json {
            return Ok(json_text(&tokens.iter().map(to_json).collect()));
        }
        return Ok(format!("Total number of tokens : {}\n{}", tokens.len(), table(&tokens)));
    };
    let typed = &password.typed;
    if args.renew {
        let lasts = args.renew_time_period;
        let expires_at = cluster.renew_token(&password.bytes, lasts).await?;
        let date = date(expires_at);
        return Ok(format!("Completed renew operation. New expiry date : {date}\n"));
    }
    let expires_at = cluster.expire_token(&password.bytes, args.expiry_time_period).await?;
    Ok(match args.expiry_time_period {
        ..0 => format!("Completed expire operation. The token is gone : {typed}\n"),
        _ => format!("Completed expire operation. New expiry date : {}\n", date(expires_at)),
    })
}

/// Says what to do where there are no tokens, or not for this client.
fn hinted(outcome: Result<String, ClientFailure>) -> anyhow::Result<String> {
    let hint = match outcome.as_ref().err().and_then(ClientFailure::code) {
        Some(ErrorCode::DelegationTokenAuthDisabled) => {
            "the brokers make no tokens until all nodes have the same delegation.token.secret.key"
        }
        Some(ErrorCode::DelegationTokenRequestNotAllowed) => {
            "authenticate as the user, not with a delegation token, with --command-config FILE"
        }
        Some(ErrorCode::DelegationTokenAuthorizationFailed) => {
            "tokens for others need an ACL: ottla acls --add --allow-principal User:… --operation \
             CreateTokens --user-principal User:…"
        }
        _ => return Ok(outcome?),
    };
    outcome.context(hint)
}

fn to_json(token: &KnownToken) -> Value {
    json!({
        "token_id": token.id, "hmac": BASE64.encode(&token.password), "owner": token.owner, "requester": token.requester,
        "renewers": token.renewers, "issued_ms": token.issued_at, "expires_ms": token.expires_at, "max_ms": token.ends_at,
    })
}

/// Lists tokens as Kafka does.
fn table(tokens: &[KnownToken]) -> String {
    let mut text = String::new();
    let mut line = |cells: [&str; 8]| {
        let [id, password, owner, requester, renewers, issued, expires, ends] = cells;
        // Writing to a string cannot fail.
        let _ = writeln!(
            text,
            "\n{id:<15} {password:<30} {owner:<15} {requester:<15} {renewers:<25} {issued:<15} \
             {expires:<15} {ends:<15}"
        );
    };
    line([
        "TOKENID",
        "HMAC",
        "OWNER",
        "REQUESTER",
        "RENEWERS",
        "ISSUEDATE",
        "EXPIRYDATE",
        "MAXDATE",
    ]);
    for token in tokens {
        let renewers = format!("[{}]", token.renewers.join(", "));
        line([
            &printable(&token.id),
            &BASE64.encode(&token.password),
            &printable(&token.owner),
            &printable(&token.requester),
            &printable(&renewers),
            &date(token.issued_at),
            &date(token.expires_at),
            &date(token.ends_at),
        ]);
    }
    text
}

fn date(at: TimestampMs) -> String {
    DATES.parse::<DateFormat>().map(|format| format.text(at)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delegation_token_table_matches_kafka() {
        let token = KnownToken {
            id: "id".to_owned(),
            password: b"secret".to_vec(),
            owner: "User:ada".to_owned(),
            requester: "User:admin".to_owned(),
            renewers: vec!["User:bob".to_owned()],
            issued_at: TimestampMs(0),
            expires_at: TimestampMs(60_000),
            ends_at: TimestampMs(3_600_000),
        };
        let expected = "\nid              c2VjcmV0                       User:ada        User:admin      \
                        [User:bob]                1970-01-01T00:00 1970-01-01T00:01 1970-01-01T01:00\n";
        assert!(table(&[token]).ends_with(expected));
    }
}
