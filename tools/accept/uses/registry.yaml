proves: a pushed layer can be pulled
labels: {sloth.dev/registry: allowed}
servers: {web: {}}
probes:
  - {in: web, run: printf $text | sha256sum | cut -c-64, save: digest}
  - in: web
    run: |
      # BusyBox's wget cannot send a PUT.
      send() {
        (printf '%s %s HTTP/1.0\r\nHost: registry\r\nContent-Length: %s\r\n\r\n%s' "$1" "$2" ${#3} "$3"; sleep 2) | timeout 9 nc registry.registry 5000
      }
      upload=$(send POST /v2/accept/blobs/uploads/ "" | tr -d '\r' | sed -n 's,^Location: .*/v2/,/v2/,p')
      send PUT "$upload&digest=sha256:$digest" $text
    expect: 201 Created
lasting:
  - {in: web, run: "timeout 5 wget -qO- http://registry.registry:5000/v2/accept/blobs/sha256:$digest", expect: $text}
