# The binary is finished: nothing may strip or inspect it, as it may be for another processor.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
# Every rpm reads gzip.
%global _binary_payload w6.gzdio
%global _binary_filedigest_algorithm 8

Name: ottla
Version: @{version}
Release: 1
Summary: @{description}
License: @{licence}
AutoReqProv: no
Requires(pre): /usr/sbin/useradd
Provides: user(ottla) group(ottla)

%description
Producers, consumers and tools for Apache Kafka work with it unchanged.
It needs no JVM, no ZooKeeper and no other service.

%install
mkdir -p %{buildroot}/var/lib/ottla
cp -a '@{root}/.' %{buildroot}

%pre
getent group ottla >/dev/null || groupadd --system ottla
getent passwd ottla >/dev/null ||
  useradd --system --gid ottla --home-dir /var/lib/ottla --no-create-home --shell /sbin/nologin --comment Ottla ottla

# The node is neither started nor restarted, for the reasons in deb/postinst.
%post
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
if [ "$1" = 1 ]; then
  echo "Edit /etc/ottla/server.properties, then: systemctl enable --now ottla"
else
  echo "A running node goes on with the old version. On one node after the other: systemctl restart ottla"
fi

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then systemctl disable --now ottla.service; fi

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true

%files
/usr/bin/ottla
/usr/lib/systemd/system/ottla.service
/usr/libexec/ottla
/usr/share/bash-completion/completions/ottla
/usr/share/fish/vendor_completions.d/ottla.fish
/usr/share/zsh/site-functions/_ottla
/usr/share/doc/ottla
/usr/share/man/man1/*
%dir %attr(0750, root, ottla) /etc/ottla
%config(noreplace) /etc/ottla/server.properties
%config(noreplace) /etc/ottla/environment
%dir %attr(0750, ottla, ottla) /var/lib/ottla
