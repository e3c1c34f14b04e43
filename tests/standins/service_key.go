package main

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
)

// parseServiceKeys returns the first private key, and the public half of every key. Blocks that cannot be read are skipped without
// a word, as in kubernetes/client-go util/keyutil.
func parseServiceKeys(data []byte) (signer *rsa.PrivateKey, trusted []*rsa.PublicKey) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if private, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
			trusted = append(trusted, &private.PublicKey)
			if signer == nil {
				signer = private
			}
		}
		parsed, _ := x509.ParsePKIXPublicKey(block.Bytes)
		if public, isRSA := parsed.(*rsa.PublicKey); isRSA {
			trusted = append(trusted, public)
		}
	}
	return signer, trusted
}

// copyServiceKey writes the signer to its own file at every start (k3s-io/k3s pkg/daemons/control/deps, genServiceAccount).
func (s *Server) copyServiceKey() error {
	data, err := os.ReadFile(s.tls("service.key"))
	if err != nil {
		return err
	}
	signer, _ := parseServiceKeys(data)
	if signer == nil {
		return errors.New("service.key has no private key")
	}
	return writeFile(s.tls("service.current.key"), pemBlock("RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(signer)), 0o600)
}

// requireSignerKept refuses keys without the first one on this server's disk. It accepts a file without a private key, with which
// no server starts (k3s-io/k3s pkg/server/handlers/cert.go, validateServiceKey).
func (s *Server) requireSignerKept(offered []byte) error {
	data, err := os.ReadFile(s.tls("service.key"))
	if err != nil {
		return err
	}
	_, present := parseServiceKeys(data)
	_, wanted := parseServiceKeys(offered)
	for _, key := range wanted {
		if key.Equal(present[0]) {
			return nil
		}
	}
	return errors.New("the offered keys lack the present signing key")
}
