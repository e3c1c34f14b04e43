# Refuses source ranges that would have no effect. sloth/security/find_ignored_source_ranges.py finds those of older Services.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: aws-ccm-ranges}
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
        .all(cidr, cidr.trim() != '' && !cidr.trim().endsWith('/0'))
        && (s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-type'].orValue('') == 'nlb'
        ? s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-target-group-attributes'].orValue('')
        .matches('preserve_client_ip.enabled *= *false') && ('${cluster.cloud.groupMode}' == '' ||
        s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-security-groups'].orValue('') != '')
        : !(s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-type'].orValue('') in ['external', 'nlb-ip'])
        && s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-security-groups'].orValue('') != ''))
    - name: isNewFault
      expression: variables.ignored[0] && variables.ignored.filter(fault, fault).size() < 2
    - name: namesGroups
      expression: object.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-security-groups'].orValue('') != ''
    # Up to v1.37.1, the controller asks EC2 for a rule of the protocol "tls", and fails (cloud-provider-aws, pull request 1484).
    - name: tls
      expression: >-
        variables.versions.map(s,
        '${cluster.cloud.groupMode}' != ''
        && s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-type'].orValue('') == 'nlb'
        && s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-ssl-cert'].orValue('') != ''
        && s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-security-groups'].orValue('') == '')
    # What each version says of clients' addresses. Without its annotations a balancer stays as it is (cloud-provider-aws,
    # buildTargetGroupAttributes and validateServiceAnnotations), so it would go on hiding them while its Service looks safe.
    - name: attributes
      expression: >-
        variables.versions.map(s,
        s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-type'].orValue('') == 'nlb'
        ? s.metadata.?annotations[?'service.beta.kubernetes.io/aws-load-balancer-target-group-attributes'].orValue('') : '')
  validations:
    - expression: >-
        variables.attributes.size() < 2 || !variables.attributes[1].matches('preserve_client_ip.enabled *= *false')
        || variables.attributes[0].matches('preserve_client_ip.enabled *= *(true|false)')
      message: >-
        without these annotations the Network Load Balancer would still hide its clients, and ignore source ranges;
        keep aws-load-balancer-type and a value for preserve_client_ip.enabled, or delete the Service and create it anew
    - expression: "!variables.namesGroups || !variables.isNewFault"
      message: >-
        aws-ccm writes no source ranges into the security groups that a Service names;
        remove the annotation aws-load-balancer-security-groups, or move the ranges into those groups
    - expression: "${cluster.cloud.ownNetwork} || !variables.isNewFault"
      message: source ranges have no effect if nodes see only the load balancer's address; set preserve_client_ip.enabled=true
    - expression: "!variables.isNewFault"
      message: >-
        source ranges have no effect on a Network Load Balancer without a security group;
        use a Classic one (create the Service without the annotations aws-load-balancer-type and aws-load-balancer-target-group-attributes),
        or, unless it has a certificate, set aws-ccm's value securityGroups to true, run sloth up, and create the Service anew
    - expression: "!variables.tls[0] || variables.tls.filter(fault, fault).size() == 2"
      message: >-
        aws-ccm cannot create the security group of a Network Load Balancer with a certificate;
        use a Classic one (create the Service without the annotations aws-load-balancer-type and aws-load-balancer-target-group-attributes),
        or remove aws-ccm's value securityGroups and run sloth up
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: aws-ccm-ranges}
spec: {policyName: aws-ccm-ranges, validationActions: [Deny]}
