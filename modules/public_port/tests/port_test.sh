#!/usr/bin/env bash
# port_test.sh PLAZA TROUPE: checks the settings of the public port, that real clients are
# understood on both ports, and that the public leaves file descriptors to the cluster.
set -euo pipefail

node=("$1" --listen 127.0.0.1:0 --workers 1 --public-rules rules.toml)
work=$(mktemp -d) pid=
cd "$work"
trap 'kill -9 $pid 2>/dev/null; rm -rf "$work"' EXIT
echo 'anonymous = ["Stall.add/*", "read Crier", "publish Crier"]' >rules.toml
mkdir -p site/js && echo hello >site/js/app.js && echo hidden >site/.env && ln -s js site/scripts
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=plaza \
  -addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt 2>/dev/null

says() {
  local out
  out=$(timeout 30 "${@:2}" 2>&1) || true
  [[ $out == *"$1"* ]] || { echo "FAIL: ${*:2}: expected $1, got $out"; exit 1; }
}
start() {
  : >log
  (ulimit -n 700; exec "${node[@]}" --public-listen 127.0.0.1:0 "$@") 2>log &
  pid=$!
  for _ in {1..600}; do grep -q ' ready ' log && break; sleep 0.05; done
  says public=http cat log
  public=$(sed -n 's/.* ready .*public=//p' log)
  own=http://$(sed -n 's/.* ready .*address=\([^ ]*\).*/\1/p' log)
  for _ in {1..600}; do [[ $(curl -s "$own/ready") == *"list of bans"* ]] || break; sleep 0.05; done
}

says "would take tokens without encryption" "${node[@]}" --public-listen 0.0.0.0:0
says "expected an IP address and a port" "${node[@]}" --public-listen 443
local=("${node[@]}" --public-listen 127.0.0.1:0)
says "the public port needs both public-cert and public-key" "${local[@]}" --public-cert tls.crt
says none.crt "${local[@]}" --public-cert none.crt --public-key tls.key
says "keep keys apart from pages" "${local[@]}" --public-pages .
mkdir linked && ln -s ../rules.toml linked
says "is a link out of the pages" "${local[@]}" --public-pages linked

# What may pass after a boot ends a node with 1, after which its supervisor tries again.
ends_with() {
  local code=0
  timeout 30 "${local[@]}" "${@:2}" 2>log || code=$?
  [[ $code == "$1" ]] || { echo "FAIL: ${*:2}: expected exit code $1, got $code: $(<log)"; exit 1; }
}
mkdir unmounted && : >empty
ends_with 2 --public-pages linked
ends_with 1 --public-pages missing
ends_with 1 --public-pages unmounted --public-fallback index.html
ends_with 1 --public-cert missing --public-key missing
ends_with 1 --public-jwt-secret-file missing
ends_with 1 --public-jwt-secret-file empty

start --public-pages site/
says "(setting public-listen)" "${node[@]}" --public-listen "${public#*//}"
says hello curl -s "$public/js/app.js"
for path in .env ../tls.key; do says 404 curl -s --path-as-is "$public/$path"; done
for port in "$own" "$public"; do
  add=(curl -s "$port/actors/Stall/a/add" --json '{"by":1}')
  says '{"value"' "${add[@]}" -H 'Transfer-Encoding: chunked'
  says '{"value"' "${add[@]}" -H 'Expect: 100-continue' --expect100-timeout 60
  says '{"value"' "${add[@]}" --proxy "$port" --noproxy ''
  says '{"value"' "${add[@]}" --http1.0
  says '{"value"' "${add[@]}" --http2
  says "not compressed" "${add[@]}" -H 'Content-Encoding: gzip'
done
(
  for _ in {1..800}; do exec {fd}<>"/dev/tcp/127.0.0.1/${public##*:}"; done
  says '{"value"' curl -s "$own/actors/Stall/a/add" --json '{}'
)
kill $pid && wait $pid

# A node that no user could use is not ready, on either port.
start --public-jwt-keys http://127.0.0.1:1/keys --public-jwt-issuer a --public-jwt-audience b \
  --http-hosts '*.corp.example'
says "has not got the keys of users" curl -s "$own/ready" -H 'Host: shop.corp.example'
says '"this node is not ready"' curl -s "$own/ready" -H 'Host: evil.example'
says 503 curl -s "$public/ready"
says '"public_sockets":0' "$2" status --json --nodes "${own#*//}"
kill $pid && wait $pid
openssl x509 -in tls.crt -key tls.key -days 0 -out expired.crt
start --public-cert expired.crt --public-key tls.key
says "a certificate of this node has expired" curl -s "$own/ready"
says 503 curl -sk "$public/ready"
kill $pid && wait $pid

"$2" certs certs >/dev/null
echo 'anonymous = []' >permissions.toml
start --public-cert tls.crt --public-key tls.key --certs certs/node --permissions permissions.toml
says '{"number":1}' curl -s --cacert tls.crt "$public/topics/Crier/a/said" --json '{"text":"hi"}'
says 'id: ' curl -sN --cacert tls.crt "$public/topics/Crier/a" --max-time 3
says '{"value"' curl -s --cacert tls.crt "$public/actors/Stall/a/add" --json '{}'
says https:// curl -s "${public/https/http}/"
