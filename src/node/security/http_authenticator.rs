//! Users who come over HTTP: programs show a password or a token with each request, people sign in once
//! and then show a session. They are the users of the Kafka listeners, with the same rights.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;
use ring::digest;
use tokio::sync::Semaphore;

use crate::security::accounts::ListenerAccounts;
use crate::security::{Authority, Rights};
use ottla_security::audit::{Actor, AuditEvent};
use ottla_security::sasl::scram::is_password;
use ottla_security::sasl::{Accounts, Identity, Mechanism};
use ottla_storage::{Offload, offload};
use ottla_types::{Clock, Monotonic, Random};

/// Checking a password is hard work, so a right one is remembered for so long.
const REMEMBERED: Duration = Duration::from_secs(60);
/// The time after which people have to sign in again.
pub const SESSION: Duration = Duration::from_secs(8 * 3600);
/// The most passwords, and the most sessions, that are remembered.
const MAX_REMEMBERED: usize = 1_000;
/// Whoever is wrong waits so long for the news: guessing takes time.
const REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// A digest of a request's credentials with this process's secret.
type Digest = [u8; digest::SHA256_OUTPUT_LEN];

pub struct HttpAuthenticator {
    authority: Arc<Authority>,
    accounts: Arc<ListenerAccounts>,
    clock: Arc<dyn Clock>,
    offload: Arc<dyn Offload>,
    random: Arc<dyn Random>,
    known: Mutex<BTreeMap<Digest, (Login, Monotonic)>>,
    sessions: Arc<Mutex<BTreeMap<Digest, Session>>>,
    /// One password is checked at a time, so that guessers leave the threads to others.
    turn: Semaphore,
}

/// Somebody who has signed in. Sessions are found by the digests of their ids, so that nothing here lets
/// anybody in.
struct Session {
    user: String,
    /// Of the password as it was; none if the user came with a token.
    password: Option<Digest>,
    ends_at: Monotonic,
}

/// A user, with a digest of the password at the time of authentication.
#[derive(Clone)]
struct Login {
    user: String,
    password: Digest,
    /// The time from which the user's token is refused; none without a token.
    ends_at_ms: Option<i64>,
}

impl Login {
    fn is_valid(&self, accounts: &ListenerAccounts) -> bool {
        self.password == password_of(accounts, &self.user)
    }
}

/// What somebody shows.
pub enum HttpCredentials {
    Password { user: String, password: String },
    Token(String),
}

impl HttpAuthenticator {
    pub fn new(
        authority: Arc<Authority>,
        accounts: Arc<ListenerAccounts>,
        clock: Arc<dyn Clock>,
        offload: Arc<dyn Offload>,
        random: Arc<dyn Random>,
    ) -> HttpAuthenticator {
        let (known, sessions) = (Mutex::default(), Arc::default());
        let turn = Semaphore::new(1);
        HttpAuthenticator { authority, accounts, clock, offload, random, known, sessions, turn }
    }

    /// Returns what the client may do who shows this in `Authorization`, or else one of these ids of
    /// sessions, or else the certificate of the user `certified`.
    ///
    /// # Errors
    /// A sentence for the client.
    pub async fn admit(
        &self,
        shown: Option<&str>,
        sessions: &[&str],
        certified: Option<&str>,
        address: IpAddr,
    ) -> Result<Rights, &'static str> {
        let Some(shown) = shown else {
            let found = sessions.iter().find_map(|id| Some((self.user_of(id)?, self.digest(id))));
            let (user, session) = found.unzip();
            let user = user.or_else(|| certified.map(str::to_owned));
            let user =
                user.ok_or("authenticate with a user's name and password, or with a bearer token")?;
            return Ok(self.rights(self.login(&user), session, address));
        };
        let digest = self.digest(shown);
        let now = self.clock.monotonic();
        let known = self.known.lock().get(&digest).cloned();
        let known = known.filter(|(_, since)| now.since(*since) < REMEMBERED);
        let known = known.filter(|(login, _)| is_ahead(login.ends_at_ms, &*self.clock));
        let login = match known.filter(|(login, _)| login.is_valid(&self.accounts)) {
            Some((login, _)) => login,
            None => {
                let shown = read(shown).ok_or(WRONG).inspect_err(|_| {
                    self.note_failed_login(
                        None,
                        address,
                        "HTTP",
                        "its Authorization header cannot be read",
                    );
                })?;
                let (login, _) = self.check(shown, address).await?;
                self.remember(digest, login.clone(), now);
                login
            }
        };
        Ok(self.rights(login, None, address))
    }

    /// Begins a session. Returns its id, and what the user may do.
    ///
    /// # Errors
    /// A sentence for the client.
    pub async fn sign_in(
        &self,
        shown: HttpCredentials,
        address: IpAddr,
    ) -> Result<(String, Rights), &'static str> {
        let is_token = matches!(shown, HttpCredentials::Token(_));
        let (login, identity) = self.check(shown, address).await?;
        let left = identity.expires_at_ms.map(|end_ms| {
            let left_ms = end_ms.saturating_sub(self.clock.wall().0);
            Duration::from_millis(u64::try_from(left_ms).unwrap_or(0))
        });
        let now = self.clock.monotonic();
        let session = Session {
            password: (!is_token).then_some(login.password),
            user: identity.name,
            ends_at: now.plus(left.map_or(SESSION, |left| left.min(SESSION))),
        };
        let id: String = (0..4).map(|_| format!("{:016x}", self.random.bits())).collect();
        let mut sessions = self.sessions.lock();
        if sessions.len() >= MAX_REMEMBERED {
            sessions.retain(|_, session| session.ends_at > now);
        }
        if sessions.len() >= MAX_REMEMBERED {
            return Err("too many users are logged in; end another session first");
        }
        let digest = self.digest(&id);
        sessions.insert(digest, session);
        Ok((id, self.rights(login, Some(digest), address)))
    }

    /// Returns what a user may do whose ID token the caller has verified, while `is_signed_in` says so.
    pub fn admit_verified(
        &self,
        user: &str,
        is_signed_in: impl Fn() -> bool + Send + Sync + 'static,
        address: IpAddr,
    ) -> Rights {
        let rights = self.authority.rights_of(format!("User:{user}").into(), address);
        rights.lasting_while(|| true, is_signed_in)
    }

    /// Tells the node's log and the audit log. `user` is the name that the client gave.
    pub fn note_failed_login(
        &self,
        user: Option<&str>,
        address: IpAddr,
        mechanism: &str,
        why: &str,
    ) {
        tracing::info!("did not let in the HTTP client at {address}: {why}");
        if let Some(audit) = self.authority.audit() {
            let actor = Actor { address: Some(address), ..Actor::default() };
            audit.record(AuditEvent::failed_login(user, actor, mechanism, why));
        }
    }

    /// Ends a session.
    pub fn sign_out(&self, id: &str) {
        self.sessions.lock().remove(&self.digest(id));
    }

    /// Returns whose session that is. It ends when its time is up, or the password has changed.
    fn user_of(&self, id: &str) -> Option<String> {
        let (id, now) = (self.digest(id), self.clock.monotonic());
        let mut sessions = self.sessions.lock();
        let session = sessions.get(&id)?;
        let has_changed =
            session.password.is_some_and(|was| was != password_of(&self.accounts, &session.user));
        if session.ends_at <= now || has_changed {
            sessions.remove(&id);
            return None;
        }
        Some(session.user.clone())
    }

    /// The user as of now.
    fn login(&self, user: &str) -> Login {
        let password = password_of(&self.accounts, user);
        Login { user: user.to_owned(), password, ends_at_ms: None }
    }

    fn rights(&self, login: Login, session: Option<Digest>, address: IpAddr) -> Rights {
        let rights = self.authority.rights_of(format!("User:{}", login.user).into(), address);
        let accounts = Arc::clone(&self.accounts);
        let (sessions, clock) = (Arc::clone(&self.sessions), Arc::clone(&self.clock));
        let ends_at_ms = login.ends_at_ms;
        let is_signed_in = move || match session {
            Some(id) => sessions.lock().get(&id).is_some_and(|it| it.ends_at > clock.monotonic()),
            None => is_ahead(ends_at_ms, &*clock),
        };
        rights.lasting_while(move || login.is_valid(&accounts), is_signed_in)
    }

    /// Returns who shows this.
    async fn check(
        &self,
        shown: HttpCredentials,
        address: IpAddr,
    ) -> Result<(Login, Identity), &'static str> {
        // Before the check, which takes time: a password that changes meanwhile must not count.
        let before = match &shown {
            HttpCredentials::Password { user, .. } => Some(self.login(user)),
            HttpCredentials::Token(_) => None,
        };
        let identity = self.identify(shown).await;
        if identity.is_none() {
            let user = before.as_ref().map(|login| login.user.as_str());
            let mechanism = if user.is_some() { "HTTP password" } else { "HTTP token" };
            self.note_failed_login(user, address, mechanism, WRONG);
            tokio::time::sleep(REFUSAL_DELAY).await;
        }
        let identity = identity.ok_or(WRONG)?;
        let login = before.unwrap_or_else(|| self.login(&identity.name));
        let skew = self.accounts.config.bearer.as_ref().map_or(Duration::ZERO, |it| it.clock_skew);
        let skew_ms = i64::try_from(skew.as_millis()).unwrap_or(i64::MAX);
        let ends_at_ms = identity.expires_at_ms.map(|ms| ms.saturating_add(skew_ms));
        Ok((Login { ends_at_ms, ..login }, identity))
    }

    async fn identify(&self, shown: HttpCredentials) -> Option<Identity> {
        match shown {
            HttpCredentials::Token(token) => self.accounts.bearer(&token).ok(),
            HttpCredentials::Password { user, password } => {
                // The semaphore is never closed.
                let _turn = self.turn.acquire().await.ok()?;
                let accounts = Arc::clone(&self.accounts);
                let checked = offload(&*self.offload, move || {
                    is_password(&*accounts, &user, &password).then(|| Identity::lasting(&user))
                });
                checked.await.ok()?
            }
        }
    }

    fn digest(&self, shown: &str) -> Digest {
        let mut context = digest::Context::new(&digest::SHA256);
        context.update(&self.accounts.secret);
        context.update(shown.as_bytes());
        context.finish().as_ref().try_into().unwrap_or_default()
    }

    fn remember(&self, digest: Digest, login: Login, now: Monotonic) {
        let mut known = self.known.lock();
        if known.len() >= MAX_REMEMBERED {
            known.retain(|_, (_, since)| now.since(*since) < REMEMBERED);
        }
        if known.len() < MAX_REMEMBERED {
            known.insert(digest, (login, now));
        }
    }
}

/// True if there is no end, or it has not come yet.
fn is_ahead(ends_at_ms: Option<i64>, clock: &dyn Clock) -> bool {
    ends_at_ms.is_none_or(|end_ms| clock.wall().0 < end_ms)
}

/// Returns a digest that changes with the user's password.
fn password_of(accounts: &ListenerAccounts, user: &str) -> Digest {
    let mut context = digest::Context::new(&digest::SHA256);
    context.update(&accounts.secret);
    if let Some(password) = accounts.config.plain_users.get(user) {
        context.update(password.0.as_bytes());
    }
    for mechanism in [Mechanism::ScramSha256, Mechanism::ScramSha512] {
        let stored = accounts.scram(mechanism, user);
        context.update(&stored.map(|it| it.stored_key).unwrap_or_default());
    }
    context.finish().as_ref().try_into().unwrap_or_default()
}

const WRONG: &str = "the user is not known, or the password or token is wrong";

fn read(shown: &str) -> Option<HttpCredentials> {
    let (scheme, rest) = shown.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(HttpCredentials::Token(rest.trim().to_owned()));
    }
    if !scheme.eq_ignore_ascii_case("basic") {
        return None;
    }
    let text = String::from_utf8(BASE64.decode(rest.trim()).ok()?).ok()?;
    let (user, password) = text.split_once(':')?;
    Some(HttpCredentials::Password { user: user.to_owned(), password: password.to_owned() })
}
