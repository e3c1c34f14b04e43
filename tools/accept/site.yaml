# The application of docs/guide/publish.md. Its page has the cluster's name and the client's address.
# `$$$$` reaches the shell as `$`, because both the template and sloth read `$$` as `$`.
name: shop
use: app
values:
  image: $image
  port: 8000
  health: /cgi-bin/client
  domain: shop.test  # gets its certificate from the cluster's own CA, and needs no DNS record
  database: postgres
  migrate: [sh, -c, 'nc -w 10 "$$$$DB_HOST" 5432 </dev/null']
  env: {DB_HOST: {database: host}}
  replicas: 2  # one serves while the other's node reboots
  command:
    - sh
    - -ec
    - |
      mkdir -p /www/cgi-bin
      printf '%s\n' '#!/bin/sh' 'printf "Content-Type: text/plain\r\n\r\n$cluster %s" "$$$$HTTP_X_FORWARDED_FOR"' >/www/cgi-bin/client
      chmod +x /www/cgi-bin/client
      trap exit TERM
      httpd -f -p 8000 -h /www & wait
