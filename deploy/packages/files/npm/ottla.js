#!/usr/bin/env node
// Runs the binary from the package for this platform.
"use strict";
const { spawn } = require("node:child_process");

const platform = `@ottla/${process.platform}-${process.arch}`;
let binary;
try {
  binary = require.resolve(`${platform}/bin/ottla`);
} catch {
  const exists = platform in require("../package.json").optionalDependencies;
  console.error(
    exists
      ? `Error: ${platform} is not installed; install ottla again, without --omit=optional`
      : "Error: Ottla runs on Linux and macOS, on x86-64 and arm64; on Windows, use WSL 2 or a container",
  );
  process.exit(1);
}

const child = spawn(binary, process.argv.slice(2), { stdio: "inherit" });

// A terminal sends Ctrl-C to the child as well, and Ottla takes a second signal as an order to stop at once.
const inTerminal = [0, 1, 2].some(require("node:tty").isatty);
process.on("SIGINT", () => inTerminal || child.kill("SIGINT"));
for (const signal of ["SIGTERM", "SIGHUP"]) process.on(signal, () => child.kill(signal));

child.on("error", (error) => {
  console.error(`Error: ${binary} cannot be run: ${error.message}`);
  process.exit(1);
});
child.on("exit", (code, signal) => process.exit(code ?? 128 + require("node:os").constants.signals[signal]));
