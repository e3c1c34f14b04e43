proves: names resolve, and a pod's UDP query reaches CoreDNS over TCP, as only the cache sends it
servers: {web: {}}
probes:
  - {in: web, run: "timeout 5 wget -qO- http://web", expect: $text}
  - {kube: "get pods -l k8s-app=kube-dns -o jsonpath={.items[0].status.podIP}", namespace: kube-system, expect: '^[\d.]+$', save: dns}
  - in: web
    run: |
      count() { timeout 5 wget -qO- http://$dns:9153/metrics | awk '/^coredns_dns_requests_total.*"tcp".*"AAAA"/ {n += $2} END {if (NR) print n + 0}'; }
      sleep 11  # the cache closes its idle connection, so the next may reach this replica
      before=$(count)
      nslookup -type=aaaa n$(date +%s).cluster.local. >/dev/null
      test "$(count)" -gt "$before" && echo forwarded
    expect: forwarded
