files:
  'sigs.k8s.io/descheduler v0.36.0: kubernetes/base': h1:fBemfJD1RhmbsdH94lKwGMOwQcbsrw67A5IK2c2fANA=
  'sigs.k8s.io/descheduler v0.36.0: kubernetes/deployment': h1:fBemfJD1RhmbsdH94lKwGMOwQcbsrw67A5IK2c2fANA=
chart: {}
patches: []
