# shellcheck shell=bash
# Sourced by the tests here, which set `work` and `port`. Makes SeaweedFS the remote `store` of rclone.
: "${work:?}" "${port:?}"
cat >"$work/users.json" <<END
{"identities": [{"name": "backup", "actions": ["Admin", "Read", "Write", "List"],
                 "credentials": [{"accessKey": "backup", "secretKey": "secret"}]}]}
END
mkdir "$work/store"
unset {http,https}_proxy {HTTP,HTTPS}_PROXY AWS_CA_BUNDLE
export RCLONE_CONFIG=$work/rclone.conf
rclone config create store s3 provider=Other endpoint="http://127.0.0.1:$((port + 9))" \
  env_auth=false access_key_id=backup secret_access_key=secret >/dev/null

# Sets `store` to the id of its process. SeaweedFS also uses these ports plus 10000.
start_store() {
  weed server -dir "$work/store" -ip 127.0.0.1 -ip.bind 127.0.0.1 -master.port $((port + 6)) \
    -master.telemetry=false -master.volumeSizeLimitMB 256 -volume.port $((port + 7)) -volume.max 20 \
    -filer.port $((port + 8)) -s3 -s3.ip.bind 127.0.0.1 -s3.port $((port + 9)) -s3.port.iceberg 0 \
    -s3.config "$work/users.json" >>"$work/store.log" 2>&1 &
  # shellcheck disable=SC2034
  store=$!
}
