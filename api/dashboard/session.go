package dashboard

import (
	"net/http"
	"strings"

	"waggle/internal/domain/keyset"

	"github.com/golang-jwt/jwt/v5"
)

const (
	cookieName = "waggle_dashboard"
	// maxTokenBytes is what fits in a cookie.
	maxTokenBytes = 4000
)

// setCookie gives no path, so the browser limits the cookie to the dashboard's directory, including any prefix.
func (v *visit) setCookie(token string, maxAge int) {
	secure := v.r.TLS != nil || strings.HasPrefix(v.r.Header.Get("Origin"), "https:")
	http.SetCookie(v.w, &http.Cookie{Name: cookieName, Value: token, MaxAge: maxAge, HttpOnly: true, Secure: secure, SameSite: http.SameSiteLaxMode})
}

func (v *visit) signIn() {
	v.Form = &form{
		Note: "Paste a JWT or an API key, with at least the read-only role or an inspect grant.", Submit: "Sign in",
		Fields: []field{{Name: "token", Label: "Token", Type: "password"}},
	}
	if isCredential(withoutBearer(v.r.Header.Get("Authorization"))) {
		v.Form.Note += " This request already has a token in its Authorization header, which takes precedence. " +
			"If the broker does not accept that one, make the proxy remove the header."
	}
	if !v.posted() {
		if v.refusal != nil && isCredential(v.token) {
			v.Error = "You are signed out: " + v.refusal.Text
		}
		return
	}
	if v.token = withoutBearer(v.r.PostForm.Get("token")); len(v.token) > maxTokenBytes {
		v.ok(refuse(http.StatusBadRequest, "The token exceeds 4,000 bytes. Issue one with fewer claims."))
	} else if _, err := get[struct{}](v, "openapi.json"); v.ok(err) { // needs no database
		v.setCookie(v.token, 0)
		v.next = v.back()
	}
}

func (v *visit) signOut() {
	if v.next = href(""); v.posted() {
		v.setCookie("", -1)
	}
}

// subject names the user in the log. Without authentication, it is that of a proxy's token.
func (v *visit) subject() string {
	if v.user != nil {
		return v.user.Subject
	}

	var claims jwt.RegisteredClaims
	_, _, _ = jwt.NewParser().ParseUnverified(v.token, &claims)
	return claims.Subject
}

// isCredential tells a JWT or an API key from what a proxy sends for its own login.
func isCredential(token string) bool { return strings.Count(token, ".") == 2 || keyset.IsSecret(token) }

func withoutBearer(header string) string {
	if scheme, token, _ := strings.Cut(strings.TrimSpace(header), " "); strings.EqualFold(scheme, "Bearer") {
		header = token
	}
	return strings.TrimSpace(header)
}
