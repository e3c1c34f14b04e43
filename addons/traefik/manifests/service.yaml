apiVersion: v1
kind: Service
metadata:
  name: traefik
  namespace: kube-system
  annotations:
    sloth.dev/if: ${values.loadBalancer}
spec:
  type: LoadBalancer
  externalTrafficPolicy: {sloth.dev/if: "${values.externalTrafficPolicy}", value: "${values.externalTrafficPolicy}"}
  selector: {app: traefik}
  ports:
    - {name: web, port: 80, targetPort: web}
    - {name: websecure, port: 443, targetPort: websecure}
