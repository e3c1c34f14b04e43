proves: a user logged in and read the ConfigMap that RBAC allows, but no Secrets
objects:
  - {apiVersion: v1, kind: ConfigMap, metadata: {name: $text, namespace: $ns}}
  - apiVersion: rbac.authorization.k8s.io/v1
    kind: RoleBinding
    metadata: {name: view, namespace: $ns}
    roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
    subjects: [{apiGroup: rbac.authorization.k8s.io, kind: User, name: "sloth:accept"}]
probes:
  - in: sloth-ui
    namespace: sloth-ui
    run: |
      test -e /data/password && exit  # from an earlier round
      head -c 18 /dev/urandom | base64 >/data/new && sloth ui users add accept </data/new && mv /data/new /data/password
lasting:
  - in: sloth-ui
    namespace: sloth-ui
    run: |
      python3 - <<'END'
      import http.client, json, ssl
      server = http.client.HTTPSConnection("localhost:8443", timeout=20, context=ssl._create_unverified_context())
      login = {"name": "accept", "password": open("/data/password").read().strip()}
      server.request("POST", "/api/session", json.dumps(login), {"Content-Type": "application/json"})
      answer = server.getresponse()
      answer.read()
      print("login", answer.status)
      cookie = answer.getheader("Set-Cookie", "").partition(";")[0]
      for kind in ("configmaps", "secrets"):
          server.request("GET", f"/api/clusters/in-cluster/objects/{kind}?namespace=$ns", headers={"Cookie": cookie})
          answer = server.getresponse()
          print(kind, answer.status, b"$text" in answer.read())
      END
    expect: configmaps 200 True\s+secrets 403
