//! Runs tests that need namespaces of their own. Each runs a copy of itself there, so that nothing
//! on the machine changes. When that copy ends, however it ends, the kernel takes everything back.

use std::io::{Read, Write};
use std::process::{Command, Stdio};

const INSIDE: &str = "OTTLA_TEST_INSIDE";

/// The needs of a test.
pub struct Needs {
    /// The subject of the test, for the message that it was skipped.
    pub about: &'static str,
    /// The namespaces that `unshare` has to make besides those for processes and mounts.
    pub spaces: &'static [&'static str],
    /// A shell command that succeeds if the machine allows everything that the test does.
    pub probe: &'static str,
}

/// Runs the ignored test of that name in its namespaces, or says why that is not possible here.
pub fn run_inside(test: &str, needs: &Needs, environment: &[(&str, String)]) {
    let line = match outer(needs) {
        Ok(line) => line,
        Err(why) => {
            // Past the test's captured output, so that whoever runs it learns of this.
            let message = format!("skipped: {}: no namespaces here: {why}\n", needs.about);
            return std::io::stderr().write_all(message.as_bytes()).expect("saying so");
        }
    };
    let mut child = Command::new(line[0])
        .args(&line[1..])
        .arg(std::env::current_exe().expect("the own program"))
        .args([test, "--exact", "--ignored", "--nocapture"])
        .env(INSIDE, "yes")
        .envs(environment.iter().cloned())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starting the test within its namespaces");
    let _open_until_the_end = child.stdin.take();
    let mut message = String::new();
    child.stderr.take().expect("its output").read_to_string(&mut message).expect("text");
    eprintln!("{message}");
    let status = child.wait().expect("its end");
    assert!(status.success(), "{environment:?}: {status}");
}

/// True if this process is such a copy. It then ends with the process that started it, and takes
/// everything inside with it.
pub fn is_inside() -> bool {
    if std::env::var_os(INSIDE).is_none() {
        return false;
    }
    std::thread::spawn(|| {
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        std::process::exit(1);
    });
    true
}

/// Returns the command that makes the namespaces for another one, or the reason why this machine
/// does not allow it.
fn outer(needs: &Needs) -> Result<Vec<&'static str>, String> {
    let spaces = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];
    let as_user = ["--user", "--map-root-user"];
    let mut why = String::new();
    for more in [&[][..], &as_user[..]] {
        let all = spaces.iter().chain(needs.spaces).chain(more);
        let line: Vec<&str> = all.copied().collect();
        let output = Command::new(line[0])
            .args(&line[1..])
            .args(["sh", "-c", needs.probe])
            .stdin(Stdio::null())
            .output();
        match output {
            Ok(output) if output.status.success() => return Ok(line),
            Ok(output) => why = String::from_utf8_lossy(&output.stderr).trim().replace('\n', "; "),
            Err(error) => why = format!("unshare: {error}"),
        }
    }
    Err(why)
}
