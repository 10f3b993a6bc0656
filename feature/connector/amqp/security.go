package amqp

import (
	"errors"
	"fmt"
	"net/url"

	amqp "github.com/rabbitmq/amqp091-go"

	"waggle/feature/connector"
)

// endpoint says where and how to connect.
type endpoint struct {
	url connector.Secret
	// tls is nil without a tls block. The library then reads the URL's TLS parameters.
	tls *connector.TLS
}

// config returns the settings for TLS and for the login.
func (e endpoint) config() amqp.Config {
	var config amqp.Config
	if e.tls != nil {
		config.TLSClientConfig = e.tls.Config()
	}
	if e.logsInByCertificate() {
		config.SASL = []amqp.Authentication{&amqp.ExternalAuth{}}
	}
	return config
}

// logsInByCertificate reports whether the client certificate is the only credential.
func (e endpoint) logsInByCertificate() bool {
	u, err := url.Parse(string(e.url))
	if err != nil || !e.tls.HasClientCertificate() {
		return false
	}
	return u.User == nil && !u.Query().Has("auth_mechanism")
}

// explain adds the remedy to the error of a handshake.
func (e endpoint) explain(err error) error {
	switch {
	case e.logsInByCertificate() && errors.Is(err, amqp.ErrSASL):
		return fmt.Errorf("%w; RabbitMQ does not offer EXTERNAL: enable it with the plugin "+
			"rabbitmq_auth_mechanism_ssl, or put a user and a password in the URL", err)
	case e.logsInByCertificate() && errors.Is(err, amqp.ErrCredentials):
		return fmt.Errorf("%w; create the RabbitMQ user that tls.certFile names, "+
			"or put a user and a password in the URL", err)
	}
	return e.tls.Explain(err)
}
