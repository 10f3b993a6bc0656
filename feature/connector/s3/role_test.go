package s3

import (
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/s3test"
)

func openWithRole(t *testing.T, store, role string) *bucket {
	return openBucket(t, fmt.Sprintf("type: s3, bucket: %s, endpoint: %q, role: {%s}", s3test.Bucket, store, role))
}

// issuer is a mock of the three services. The session token that it issues is the proof that it was given.
func issuer(t *testing.T, lifetime time.Duration, issued *atomic.Int32) string {
	expiry := time.Now().Add(lifetime).UTC().Format(time.RFC3339)
	const asJSON = `{"AccessKeyId": "temporary", "SecretAccessKey": "dummy", "Token": %q, "Expiration": %q}`
	const asXML = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
		<AssumeRoleWithWebIdentityResult><Credentials>
		<AccessKeyId>temporary</AccessKeyId><SecretAccessKey>dummy</SecretAccessKey>
		<SessionToken>%s</SessionToken><Expiration>%s</Expiration>
		</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`

	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		issue := func(format, proof string) {
			issued.Add(1)
			_, _ = fmt.Fprintf(w, format, proof, expiry)
		}

		switch r.Method + " " + r.URL.Path {
		case "POST /":
			issue(asXML, r.FormValue("RoleArn")+":"+r.FormValue("WebIdentityToken"))
		case "GET /container":
			issue(asJSON, r.Header.Get("Authorization"))
		case "PUT /latest/api/token":
			_, _ = fmt.Fprint(w, "session")
		case "GET /latest/meta-data/iam/security-credentials/":
			_, _ = fmt.Fprintln(w, "writer")
		case "GET /latest/meta-data/iam/security-credentials/writer":
			issue(asJSON, r.Header.Get("X-Aws-Ec2-Metadata-Token"))
		default:
			http.NotFound(w, r)
		}
	})
}

func TestARoleIsAskedOnceWhileItsCredentialsLast(t *testing.T) {
	t.Parallel()
	var issued atomic.Int32
	fake, endpoint, token := s3test.NewFake(t), issuer(t, time.Hour, &issued), writeFile(t, "token\n")

	for proof, role := range map[string]string{
		"arn:token": fmt.Sprintf("type: web-identity, endpoint: %q, tokenFile: %q, arn: arn", endpoint, token),
		"token":     fmt.Sprintf("type: container, endpoint: %q, tokenFile: %q", endpoint+"/container", token),
		"session":   fmt.Sprintf("type: instance, endpoint: %q", endpoint),
	} {
		b := openWithRole(t, fake.URL, role)
		require.NoError(t, b.Put(t.Context(), testObject))
		require.NoError(t, b.Put(t.Context(), testObject))

		require.Contains(t, fake.LastHeader().Get("Authorization"), "Credential=temporary/")
		require.Equal(t, proof, fake.LastHeader().Get("X-Amz-Security-Token"))
		require.EqualValues(t, 1, issued.Swap(0))
	}
}

func TestExpiredCredentialsAreRenewedWithTheRotatedToken(t *testing.T) {
	t.Parallel()
	fake, endpoint, token := s3test.NewFake(t), issuer(t, -time.Hour, new(atomic.Int32)), writeFile(t, "old")
	role := fmt.Sprintf("type: web-identity, endpoint: %q, tokenFile: %q, arn: a", endpoint, token)
	b := openWithRole(t, fake.URL, role)
	require.NoError(t, b.Put(t.Context(), testObject))

	require.NoError(t, os.WriteFile(token, []byte("new"), 0o600))
	require.NoError(t, b.Put(t.Context(), testObject))
	require.Equal(t, "a:new", fake.LastHeader().Get("X-Amz-Security-Token"))
}

func TestAFailingRoleSendsNothingAndShowsNoToken(t *testing.T) {
	t.Parallel()
	fake, token := s3test.NewFake(t), writeFile(t, "hunter2")
	refusing := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
		_, _ = fmt.Fprint(w, "<Error><Code>InvalidIdentityToken</Code><Message>hunter2</Message></Error>")
	})
	empty := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "{}") })

	for cause, role := range map[string]string{
		"InvalidIdentityToken": fmt.Sprintf("type: web-identity, endpoint: %q, tokenFile: %q, arn: a", refusing, token),
		"status 403":           fmt.Sprintf("type: instance, endpoint: %q", refusing),
		"no access key":        fmt.Sprintf("type: container, endpoint: %q", empty+"/hunter2"),
		"open tokenFile":       fmt.Sprintf("type: container, endpoint: %q, tokenFile: hunter2", empty),
	} {
		err := openWithRole(t, fake.URL, role).Put(t.Context(), testObject)
		require.ErrorContains(t, err, cause)
		require.ErrorContains(t, err, "check the keys under role")
		require.NotContains(t, err.Error(), "hunter2")
	}
	require.Nil(t, fake.LastHeader())
}
