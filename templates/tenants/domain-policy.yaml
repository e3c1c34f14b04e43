# Keeps each domain with its owner. sloth/applications/enforce_domain_ownership.py fills in the two variables that describe the cluster.
# The rules are explained in docs/reference/domains.md.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: sloth-domains
  annotations:
    sloth.dev/assigned: "${values.digest}"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: ["*"], operations: &writes [CREATE, UPDATE], resources: [services]}
      - {apiGroups: [networking.k8s.io], apiVersions: ["*"], operations: *writes, resources: [ingresses]}
      - {apiGroups: [cert-manager.io], apiVersions: ["*"], operations: *writes, resources: [certificates, certificaterequests]}
      - apiGroups: [gateway.networking.k8s.io]
        apiVersions: ["*"]
        operations: *writes
        resources: [httproutes, grpcroutes, tlsroutes, tcproutes, udproutes, gateways, listenersets]
      - apiGroups: [traefik.io]
        apiVersions: ["*"]
        operations: *writes
        resources: [ingressroutes, middlewares, ingressroutetcps, ingressrouteudps, traefikservices, tlsstores]
  matchConditions:
    - name: not-an-administrator
      expression: >-
        !authorizer.group('admissionregistration.k8s.io').resource('validatingadmissionpolicies').check('delete').allowed()
    # Whoever may write this kind in all namespaces could edit the owner's own object. cert-manager writes on behalf of tenants.
    - name: limited-to-namespaces
      expression: >-
        request.userInfo.username.startsWith('system:serviceaccount:cert-manager:')
        ? request.resource.resource in ['ingresses', 'httproutes', 'certificates']
        : ![request.operation == 'CREATE' ? 'create' : 'update', 'patch'].exists(verb,
        authorizer.group(request.resource.group).resource(request.resource.resource).check(verb).allowed())
  variables:
    - {name: owners, expression: "dyn(${values.owners})"}  # domain -> namespaces
    - {name: confined, expression: "dyn(${values.confined})"}  # the namespaces of tenants and sites
    - {name: kind, expression: request.resource.resource}
    - {name: spec, expression: "dyn(object.?spec.orValue({}))"}
    - {name: annotations, expression: "dyn(object.metadata.?annotations.orValue({}))"}
    - {name: isTenant, expression: "namespaceObject.metadata.?labels[?'sloth.dev/tenant'].orValue('') == request.namespace"}
    - {name: isConfined, expression: variables.isTenant || request.namespace in variables.confined}
    - {name: isCertManager, expression: "request.userInfo.username.startsWith('system:serviceaccount:cert-manager:')"}
    # An object from before the policy can still be applied again, labelled and finalized.
    - name: exempt
      expression: >-
        (variables.isCertManager && !variables.isTenant)
        || (oldObject != null && variables.spec == oldObject.?spec.orValue({})
        && variables.annotations == oldObject.metadata.?annotations.orValue({}))
    - {name: rules, expression: "dyn(variables.spec.?rules.orValue([]))"}
    - {name: routes, expression: "dyn(variables.spec.?routes.orValue([]))"}
    # Lists are joined with commas and split again, because Kubernetes 1.33 has no function that flattens a list.
    - name: namesInSpec
      expression: >-
        variables.kind == 'ingresses' ? variables.rules.map(r, r.?host.orValue('')).join(',') + ','
        + variables.spec.?tls.orValue([]).map(t, t.?hosts.orValue([]).join(',')).join(',')
        : variables.kind == 'ingressroutes'
        ? variables.routes.map(r, r.match.findAll('Host[(]`[^`]*').map(h, h.substring(6)).join(',')).join(',') + ','
        + variables.spec.?tls.?domains.orValue([]).map(d, d.?main.orValue('') + ',' + d.?sans.orValue([]).join(',')).join(',')
        : variables.kind == 'certificates' ? variables.spec.?dnsNames.orValue([]).join(',') + ','
        + variables.spec.?commonName.orValue('').find('^[^ ,@]*[.][^ ,@]*$')
        : variables.spec.?hostnames.orValue([]).join(',')
    - name: namesInAnnotations
      expression: >-
        variables.annotations.filter(key, key.matches(
        '/server-alias$|^cert-manager.io/(common-name|alt-names)$|^external-dns.*/(internal-)?hostname$'))
        .map(key, variables.annotations[key]).join(',')
    - name: hosts
      expression: >-
        (variables.namesInSpec + ',' + variables.namesInAnnotations).lowerAscii().split(',').map(h, h.trim())
        .filter(h, h != '').map(h, h.endsWith('.') ? h.substring(0, h.size() - 1) : h)
    # The entry that decides a host's owner is the host itself, or else the wildcard one level above the host.
    - name: entries
      expression: >-
        variables.hosts.map(h, h in variables.owners || h.startsWith('*') ? h : '*' + h.find('[.].*')).map(entry,
        entry in variables.owners ? variables.owners[entry] : [])
    - name: wildcards
      expression: variables.hosts.filter(h, h.startsWith('*.')).map(h, h.substring(1))
    - name: taken
      expression: >-
        variables.hosts.transformList(i, h, variables.entries[i].exists(owner, owner != request.namespace)
        && !(variables.isCertManager && request.namespace in variables.entries[i]), h)
        + variables.wildcards.filter(suffix, variables.owners.exists(domain,
        domain.endsWith(suffix) && variables.owners[domain] != [request.namespace])).map(suffix, '*' + suffix)
    - name: unlisted
      expression: >-
        variables.hosts.transformList(i, h, !(request.namespace in variables.entries[i]) && !variables.isCertManager
        && namespaceObject.metadata.?annotations[?'sloth.dev/domains'].hasValue(), h)
    # Traefik joins the namespace and the name with a hyphen, so `shop` with `eu-web` would replace `shop-eu` with `web`.
    - name: definedNames
      expression: >-
        variables.kind == 'middlewares' ? [string(object.metadata.name)]
        : variables.kind != 'ingresses' ? [] : variables.rules.map(r, object.metadata.name + '-' + r.?host.orValue('') + ','
        + r.?http.?paths.orValue([]).map(p, p.backend.?service.?name.orValue('') + '-'
        + p.backend.?service.?port.?name.orValue('')).join(',')).join(',').split(',')
    - name: references
      expression: >-
        variables.routes.map(r, r.?middlewares.orValue([]).map(m, m.name).join(',')).join(',').split(',')
        + variables.spec.?chain.?middlewares.orValue([]).map(m, m.name).join(',').split(',')
        + variables.annotations.filter(key, key.matches('(?i)^traefik.*[.](middlewares|serverstransport)'))
        .map(key, variables.annotations[key]).join(',').split(',')
    - name: prefix
      expression: request.namespace.findAll('[^-]+').join('-') + '-'
    - name: otherPrefixes
      expression: variables.confined.filter(n, n != request.namespace).map(n, n.findAll('[^-]+').join('-') + '-')
    - name: foreignNames
      expression: >-
        (variables.definedNames.map(name, variables.prefix + name) + variables.references.filter(name, name.contains('@')))
        .map(name, name.findAll('[a-zA-Z0-9]+').join('-')).filter(name, variables.otherPrefixes.exists(other,
        (name + '-').startsWith(other) && !(name.startsWith(variables.prefix) && other.size() < variables.prefix.size())))
  validations:
    - expression: variables.exempt || variables.taken == []
      messageExpression: "variables.taken[0] + ' is, or covers, a domain that another namespace owns or shares'"
      reason: Forbidden
    - expression: variables.exempt || variables.unlisted == []
      messageExpression: "variables.unlisted[0] + ' is not among the domains of the tenant ' + request.namespace"
      reason: Forbidden
    - expression: >-
        variables.exempt || variables.hosts.all(h, h.matches('^([*][.])?[-_a-z0-9]+([.][-_a-z0-9]+)*$'))
        && (variables.kind != 'ingresses' || !has(variables.spec.defaultBackend) && variables.rules.all(r, r.?host.orValue('') != ''))
        && (!(variables.kind in ['httproutes', 'grpcroutes', 'tlsroutes']) || variables.spec.?hostnames.orValue([]) != [])
      message: every rule must name its host, because a rule without a host or a default backend serves other namespaces' domains
      reason: Forbidden
    - expression: >-
        variables.exempt || variables.routes.all(r, variables.kind != 'ingressroutes' || r.match.trim().matches(
        '^(H( *[|][|] *H)*|(H|[(]H( *[|][|] *H)*[)])( *&& *(C|!?[(] *C( *([|][|]|&&) *C)* *[)]))*)$'
        .replace('C', '!?[A-Za-z]+[(]`[^`]*`(, *`[^`]*`)*[)]')
        .replace('H', 'Host[(]`[-.*A-Za-z0-9]+`[)]')))
      message: a match must begin with Host(`NAME`), and may add further conditions only with &&
      reason: Forbidden
    # Traefik builds the text of its rule from these values, and some releases do not quote them.
    - expression: >-
        variables.exempt || variables.rules.all(r, r.?http.?paths.orValue([]).all(p, !p.?path.orValue('').contains('`'))
        && r.?matches.orValue([]).all(m, (m.?headers.orValue([]) + m.?queryParams.orValue([]) + [m.?path.orValue({})])
        .all(each, !(each.?name.orValue('') + each.?value.orValue('')).contains('`'))))
        && variables.annotations.all(key, !key.matches('(?i)^traefik.*pathmatcher') || variables.annotations[key].matches('^[A-Za-z]+$'))
      message: a path, a header or a path matcher must not contain the syntax of a Traefik rule
      reason: Forbidden
    - expression: variables.exempt || variables.foreignNames == []
      messageExpression: "'in Traefik, the name ' + variables.foreignNames[0] + ' belongs to another namespace'"
      reason: Forbidden
    - expression: >-
        variables.exempt || !(variables.kind in ['tcproutes', 'udproutes', 'gateways', 'listenersets', 'ingressroutetcps',
        'ingressrouteudps', 'traefikservices', 'tlsstores']) && (variables.kind != 'certificaterequests' || !variables.isConfined)
        && variables.annotations.all(key, !key.matches('^nginx.*/(server-snippet|from-to-www-redirect)$'))
      message: only an administrator may write this kind or this annotation, because its domains cannot be checked
      reason: Forbidden
    - expression: >-
        variables.kind != 'ingresses' || variables.isCertManager || object.metadata.?labels[?'sloth.dev/addon'].orValue('') in
        ['', oldObject == null ? '' : oldObject.metadata.?labels[?'sloth.dev/addon'].orValue('')]
      message: the label sloth.dev/addon is reserved for the Ingresses of spec.addons
      reason: Forbidden
    - expression: >-
        variables.spec.?externalIPs.orValue([]).all(ip, oldObject != null && ip in oldObject.spec.?externalIPs.orValue([]))
      message: only an administrator may set externalIPs, because such a Service receives the traffic for any address
      reason: Forbidden
    - expression: >-
        variables.kind != 'services' || !variables.isConfined || !(variables.spec.type in ['NodePort', 'ExternalName'])
        || (oldObject != null && oldObject.spec.type == variables.spec.type
        && oldObject.spec.?externalName.orValue('') == variables.spec.?externalName.orValue(''))
      messageExpression: "'only an administrator may create a Service of type ' + string(variables.spec.type) + ' in this namespace'"
      reason: Forbidden
    # kube-vip announces any address that a Service requests, which has the same effect as externalIPs.
    - expression: >-
        variables.kind != 'services' || !variables.isConfined || variables.spec.type != 'LoadBalancer'
        || [dyn(variables.spec.?loadBalancerIP.orValue('')), dyn(variables.annotations[?'kube-vip.io/loadbalancerIPs'].orValue(''))]
        .all(address, address == '' || oldObject != null && oldObject.spec.type == 'LoadBalancer'
        && (address == oldObject.spec.?loadBalancerIP.orValue('')
        || address == oldObject.metadata.?annotations[?'kube-vip.io/loadbalancerIPs'].orValue('')))
      message: only an administrator may choose the address of a load balancer in this namespace
      reason: Forbidden
    # The ingress controller can connect to every namespace and node, so it must not do so on a member's behalf.
    - expression: >-
        variables.exempt || !variables.isConfined
        || (variables.routes.map(r, r.?services.orValue([])) + variables.rules.map(r, r.?backendRefs.orValue([]))
        + [has(variables.spec.errors) ? [variables.spec.errors.?service.orValue({})] : []]).all(backends, backends.all(each,
        !each.?name.orValue('').contains('@')
        && (request.resource.group != 'traefik.io' || each.?namespace.orValue('') in ['', request.namespace])))
        && (variables.annotations.filter(key, key.matches('^nginx.*/(auth-url|mirror-target|.*-snippet)$')).map(key, variables.annotations[key])
        + (has(variables.spec.forwardAuth) ? [variables.spec.forwardAuth.?address.orValue('')] : [])).all(url,
        url.matches('^https?://[-a-z0-9]+[.]' + request.namespace + '[.]svc([.]cluster[.]local)?(:[0-9]+)?(/[^ ;\\n]*)?$'))
      message: a route may lead only to Services of its own namespace, such as http://NAME.NAMESPACE.svc
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: sloth-domains
spec:
  policyName: sloth-domains
  validationActions: [Deny]
