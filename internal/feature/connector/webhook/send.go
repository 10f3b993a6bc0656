package webhook

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"waggle/internal/feature/connector"
)

type sender struct {
	config *connector.Destination
	auth   *connector.DestinationAuth
	client *http.Client
	signer *webhooks.Webhook
	tokens atomic.Pointer[oauth2.TokenSource]
}

// Open returns a sender that follows no redirects.
func Open(config *connector.Destination) (_ connector.Sender, err error) {
	s := &sender{config: config, auth: cmp.Or(config.Auth, &connector.DestinationAuth{}), client: &http.Client{
		Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, MaxIdleConnsPerHost: 1024, IdleConnTimeout: time.Minute}, Timeout: config.Timeout(),
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	if s.resetTokens(); config.SigningSecret != "" {
		s.signer, err = webhooks.NewWebhook(string(config.SigningSecret))
	}
	return s, err
}

func (s *sender) resetTokens() {
	config := clientcredentials.Config{ClientID: s.auth.ClientID, ClientSecret: string(s.auth.ClientSecret), TokenURL: s.auth.TokenURL, Scopes: strings.Fields(s.auth.Scope)}
	s.tokens.Store(new(config.TokenSource(context.WithValue(context.Background(), oauth2.HTTPClient, s.client))))
}

func (s *sender) Close() { s.client.CloseIdleConnections() }

func (s *sender) Send(ctx context.Context, m connector.Message) error {
	address := string(s.config.BaseURL)
	if s.config.Path != "" {
		base, baseQuery, _ := strings.Cut(address, "?")
		path, query, _ := strings.Cut(s.config.Path, "?")
		address = strings.TrimSuffix(strings.TrimSuffix(base, "/")+path+"?"+strings.Trim(baseQuery+"&"+query, "&"), "?")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(m.Body))
	if err != nil {
		return err
	}
	request.Header = m.Header
	request.Header.Set("Content-Type", "application/json")
	if err := errors.Join(s.sign(m), s.authenticate(request)); err != nil {
		return err
	}
	response, err := s.client.Do(request)
	if err != nil {
		return errors.Unwrap(err) // without the URL, which may hold a secret
	}
	defer response.Body.Close()
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10)
	return s.classify(response)
}

func (s *sender) sign(m connector.Message) error {
	if s.signer == nil {
		return nil
	}
	now := time.Now()
	signature, err := s.signer.Sign(m.ID, now, m.Body)
	m.Header.Set("Webhook-Id", m.ID)
	m.Header.Set("Webhook-Timestamp", strconv.FormatInt(now.Unix(), 10))
	m.Header.Set("Webhook-Signature", signature)
	return err
}

func (s *sender) authenticate(request *http.Request) error {
	switch s.auth.Type {
	case "header":
		request.Header.Set(cmp.Or(s.auth.HeaderName, "Authorization"), string(s.auth.HeaderValue))
	case "basic":
		request.SetBasicAuth(s.auth.Username, string(s.auth.Password))
	case "oauth2":
		token, err := (*s.tokens.Load()).Token()
		if refused, ok := errors.AsType[*oauth2.RetrieveError](err); ok { // its text quotes the response
			return fmt.Errorf("the token endpoint returned status %d", refused.Response.StatusCode)
		} else if err != nil {
			return err
		}
		token.SetAuthHeader(request)
	}
	return nil
}

func (s *sender) classify(response *http.Response) error {
	if response.StatusCode/100 == 2 {
		return nil
	}
	failure := &connector.SendError{Err: fmt.Errorf("the receiver returned status %d", response.StatusCode)}
	switch response.StatusCode {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		failure.Permanent = true
	case http.StatusUnauthorized:
		s.resetTokens()
	}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		failure.RetryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(response.Header.Get("Retry-After")); err == nil {
		failure.RetryAfter = time.Until(at)
	}
	return failure
}
