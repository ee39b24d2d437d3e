class Ottla < Formula
  desc "Kafka-compatible event broker in one binary"
  homepage "@{repository}"
  version "@{version}"
  license "@{licence}"

  on_macos do
    on_arm do
      @{darwin_aarch64}
    end
    on_intel do
      @{darwin_x86_64}
    end
  end

  on_linux do
    on_arm do
      @{linux_aarch64}
    end
    on_intel do
      @{linux_x86_64}
    end
  end

  def install
    bin.install "bin/ottla"
    bash_completion.install "share/bash-completion/completions/ottla"
    share.install "share/doc", "share/fish", "share/man", "share/zsh"
  end

  service do
    run [opt_bin/"ottla", "dev", "--brokers", "1", "--data-dir", var/"ottla"]
    log_path var/"log/ottla.log"
    error_log_path var/"log/ottla.log"
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/ottla --version")
  end
end
