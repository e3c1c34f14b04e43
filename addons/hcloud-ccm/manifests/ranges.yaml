# Refuses source ranges that would have no effect. sloth/security/find_ignored_source_ranges.py finds those of older Services.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: hcloud-ccm-ranges}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [services]}
  matchConditions:
    - name: load-balancer
      expression: object.spec.type == 'LoadBalancer' && !has(object.spec.loadBalancerClass)
    # A restore brings a Service back as it was. sloth's says so, and `sloth status` names the Service.
    - name: not-restored
      expression: >-
        object.metadata.?labels[?'sloth.dev/restoring'].orValue('') != 'as-it-was'
        && !(oldObject == null && object.metadata.?labels[?'velero.io/restore-name'].hasValue())
  variables:
    # The Service as it will be, and as it was. A Service that had the fault before can still be changed.
    - name: versions
      expression: >-
        [object, oldObject].filter(s, s != null && s.spec.type == 'LoadBalancer' && !has(s.spec.loadBalancerClass))
    - name: ignored
      expression: >-
        variables.versions.map(s,
        s.spec.?loadBalancerSourceRanges.orValue(
        s.metadata.?annotations[?'service.beta.kubernetes.io/load-balancer-source-ranges'].orValue('').split(','))
        .all(cidr, cidr.trim() != '' && !cidr.trim().endsWith('/0')))
  validations:
    - expression: "!variables.ignored[0] || variables.ignored.filter(fault, fault).size() == 2"
      message: load balancers of Hetzner have no firewall, so source ranges would have no effect; filter clients in the program
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: hcloud-ccm-ranges}
spec: {policyName: hcloud-ccm-ranges, validationActions: [Deny]}
