# Puts $certificate in the place of the kubelet's own. The link says that it is a signed one, which sloth checks and renews.
umask 077
cd /var/lib/kubelet/pki || exit
printf '%s\n' "$certificate" >.kubelet.crt && sync .kubelet.crt && mv -f .kubelet.crt kubelet.crt || exit
export SSL_CERT_FILE=/dev/null # reading the host's authorities would take most of the time
is_served() {
  openssl s_client -connect @ADDRESS@:10250 "$@" </dev/null 2>/dev/null | grep -qxF -e "$(sed -n 2p kubelet.crt)"
}
# A kubelet loads it by itself, unless that feature gate is off. But 1.35 keeps the old one for clients that send no server
# name, such as the API server (kubernetes/kubernetes v1.35.4, pkg/kubelet/server: ListenAndServeTLS is given the files).
tries=$((100 * ${SLOTH_TIMEOUT_FACTOR:-1}))
while [ $tries -gt 0 ] && systemctl is-active -q kubelet && ! is_served -servername kubelet; do
  tries=$((tries - 1))
  sleep 0.1
done
if systemctl is-active -q kubelet && ! is_served -noservername; then systemctl restart kubelet || exit; fi
ln -sfn kubelet.crt kubelet-signed.crt
