# Prints a certificate for $key, for one use only. The first authority in ca.crt signs.
[ -n "$key" ] || { echo 'the kubelet of @NODE@ has no key: it has not started' >&2; exit 1; }
work=$(mktemp -d) || exit
trap 'rm -rf "$work"' EXIT
printf '%s\n' "$key" >"$work/key"
printf '%s\n' 'basicConstraints=critical,CA:FALSE' 'keyUsage=critical,digitalSignature,keyEncipherment' \
  @EXTENSIONS@ >"$work/extensions"
export SSL_CERT_FILE=/dev/null # reading the host's authorities would take most of the time
openssl x509 -new -force_pubkey "$work/key" -subj '/O=system:nodes/CN=system:node:@NODE@' -extfile "$work/extensions" -days @DAYS@ \
  -CA /etc/kubernetes/pki/ca.crt -CAkey /etc/kubernetes/pki/ca.key -set_serial "0x$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')"
