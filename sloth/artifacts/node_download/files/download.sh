# shellcheck shell=sh
# Functions by which a node downloads one pinned file. A file appears under its name only if its digests are right.
# Variables: work (a folder for archives and layers), schemes (those that curl may use), REGISTRY_LOGIN (base64, optional).
# Exit statuses: 65 the content is wrong, 68 the server does not give this file, 69 the server is of no use in this run.
: "${work:?}" "${schemes:?}"
authorization='' part=''
trap 'rm -rf -- "$work/image" "$work/part" "$work/headers" "$work/token" ${part:+"$part"}' EXIT
trap 'exit 143' HUP TERM

give_up() {
  echo "$2" >&2
  exit "$1"
}

# probe_servers URL...: prints `URL ok` or `URL PROBLEM` for each. All are asked at once, so silent ones cost one timeout.
probe_servers() {
  command -v curl >/dev/null || give_up 68 'curl is not installed'
  for url; do
    {
      problem=$(curl -q -sS -I -o /dev/null --connect-timeout 5 --max-time 10 "$url" 2>&1) && problem=ok
      printf '%s %s\n' "$url" "$(printf '%s\n' "$problem" | head -n 1)"
    } &
  done
  wait
}

# request URL FILE [CURL_OPTION...]: sets `status` and `redirects`. The login goes over stdin, and not to another host.
request() {
  url=$1 file=$2
  shift 2
  for attempt in 1 2 3; do
    answer=$(printf '%s\n' "${authorization:+Authorization: $authorization}" |
      curl -q -sS -L --globoff --proto "=$schemes" --proto-redir "=$schemes" -H @- -D "$work/headers" -o "$file" \
        --connect-timeout 10 --speed-limit 10000 --speed-time 30 -w '%{http_code} %{num_redirects}' "$@" "$url")
    code=$? status=${answer% *} redirects=${answer#* }
    # Not curl's --retry: it would wait for the end of a rate limit. 18, 56 and 92 are transfers that broke off.
    case $code:$status in 18:* | 56:* | 92:* | 0:5??) [ "$attempt" = 3 ] || sleep 1 ;; *) break ;; esac
  done
  [ "$code" = 0 ] || exit 69
}

require_success() {
  case $status in
    200) ;;
    429 | 5??) give_up 69 "HTTP status $status" ;;
    *) give_up 68 "HTTP status $status" ;;
  esac
}

# verify FILE SHA256
verify() {
  found=$(sha256sum <"$1") || exit
  [ "${found%% *}" = "$2" ] || give_up 65 "pinned: sha256 $2
found:  sha256 ${found%% *}"
}

# begin_file PATH
begin_file() {
  mkdir -p -- "$work" "${1%/*}" || exit
  part=$1.part-$$
}

# finish_file PATH MODE
finish_file() {
  chmod "$2" -- "$part" && sync -- "$part" && mv -fT -- "$part" "$1"
}

# download_file PATH MODE SHA256 URL
download_file() {
  begin_file "$1"
  request "$4" "$part"
  require_success
  verify "$part" "$3"
  finish_file "$1" "$2"
}

# download_member PATH MODE SHA256 URL MEMBER SIZE: the archive stays in `work` for its other members.
download_member() {
  begin_file "$1"
  archive=$work/$(printf %s "$4" | sha256sum | cut -c-32).tar.gz
  if [ ! -f "$archive" ]; then
    request "$4" "$work/part"
    require_success
    mv -f "$work/part" "$archive" || exit
  fi
  # The archive is not verified, so tar writes no file itself, and no more than the pinned size is read.
  for member in "$5" "./$5"; do
    tar -xzOf "$archive" --occurrence=1 -- "$member" 2>/dev/null | head -c "$6" >"$part" || exit
    [ ! -s "$part" ] || break
  done
  (trap - EXIT && verify "$part" "$3") || { rm -f "$archive"; exit 65; }
  finish_file "$1" "$2"
}

challenge_field() {
  printf '%s\n' "$challenge" | sed -n "s/.*[ ,]$1=\"\\([^\"]*\\)\".*/\\1/p"
}

# Answers the challenge of a 401 (distribution/distribution, docs/content/spec/auth/token.md).
authorize() {
  challenge=$(grep -i '^www-authenticate:' "$work/headers" | tail -n 1)
  authorization=''
  # After a redirect the challenge is another server's, which must not say where this login goes.
  [ "$redirects" != 0 ] || authorization=${REGISTRY_LOGIN:+Basic $REGISTRY_LOGIN}
  printf '%s\n' "$challenge" | grep -qi '^[^:]*: *bearer ' || return 0
  request "$(challenge_field realm)" "$work/token" --get \
    --data-urlencode "service=$(challenge_field service)" --data-urlencode "scope=$(challenge_field scope)"
  require_success
  authorization="Bearer $(tr -d '\r\n' <"$work/token" | sed -En 's/.*"(access_)?token" *: *"([^"]*)".*/\2/p')"
}

# pull_blob manifests|blobs SHA256. A token may expire between two layers.
pull_blob() {
  blob=$work/image/blobs/sha256/$2
  accept="Accept: $oci_manifest, $docker_manifest, */*"
  request "$repository/$1/sha256:$2$query" "$blob" -H "$accept"
  if [ "$status" = 401 ]; then
    authorize
    request "$repository/$1/sha256:$2$query" "$blob" -H "$accept"
  fi
  require_success
  verify "$blob" "$2"
}

# Docker Hub counts pulls by address, which nodes may share with the machine that would have to upload in their place.
# Its answer to the request for a manifest says how many are left. 40 are more than all bundled addons need.
require_spare_pulls() {
  left=$(sed -n 's/^ratelimit-remaining: *\([0-9][0-9]*\);w=.*/\1/Ip' "$work/headers" | tail -n 1)
  [ -z "$left" ] || [ "$left" -ge 40 ] || give_up 69 "its rate limit allows only $left more pulls"
}

# download_image PATH MODE SHA256 REPOSITORY_URL QUERY NAME: writes an OCI image layout (opencontainers/image-spec,
# image-layout.md) that gives NAME to the manifest with that digest. The registry is never asked for the tag.
download_image() {
  repository=$4 query=$5
  oci_manifest=application/vnd.oci.image.manifest.v1+json
  docker_manifest=application/vnd.docker.distribution.manifest.v2+json
  begin_file "$1"
  rm -rf "$work/image" && mkdir -p "$work/image/blobs/sha256" || exit
  pull_blob manifests "$3"
  require_spare_pulls
  manifest=$blob
  digests=$(tr -d ' \t\r\n' <"$manifest" | grep -oE '[{,]"digest":"sha256:[0-9a-f]{64}"' | cut -d: -f3 | tr -d '"' | sort -u)
  for digest in $digests; do pull_blob blobs "$digest"; done
  media_type=$oci_manifest
  ! grep -qF "\"$docker_manifest\"" "$manifest" || media_type=$docker_manifest
  echo '{"imageLayoutVersion":"1.0.0"}' >"$work/image/oci-layout" || exit
  cat >"$work/image/index.json" <<END || exit
{"schemaVersion":2,"manifests":[{"mediaType":"$media_type","digest":"sha256:$3","size":$(stat -c %s "$manifest"),
"annotations":{"io.containerd.image.name":"$6","org.opencontainers.image.ref.name":"${6##*:}"}}]}
END
  tar -C "$work/image" -cf "$part" --remove-files index.json oci-layout blobs && finish_file "$1" "$2"
}
