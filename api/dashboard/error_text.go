package dashboard

import (
	"cmp"
	"errors"
	"net/http"
	"regexp"
	"strings"

	"waggle/client"
	"waggle/fault"
)

var (
	// apiCode matches what the routes of features have instead of a message.
	apiCode = regexp.MustCompile(`^[a-z0-9]+(_[a-z0-9]+)+$`)
	// leadingCode matches a text that begins with a code of `waggle explain`.
	leadingCode = regexp.MustCompile(`(?s)^(WG\d{4}):? (.*)`)
)

// explain returns the status and the text of a page that has failed.
func (v *visit) explain(err error) (status int, text string) {
	cause := client.CauseOf(err)
	refused, isResponse := errors.AsType[*client.Error](err)
	switch {
	case isResponse:
		status, text = refused.Status, wordingOf(refused)
	case errors.Is(err, client.ErrInvalid):
		status, text = http.StatusBadRequest, err.Error()
	default:
		status, text = http.StatusServiceUnavailable, err.Error()
	}

	notStored, isPush := errors.AsType[*client.NotStoredError](err)
	switch {
	case isResponse && refused.Code == "host_not_allowed":
		return status, hostRefusal(v.r.Host)
	case status == http.StatusForbidden:
		return status, "Not permitted: " + text
	case isResponse && (isFeatureOff(refused) || hasCode(err, "encryption_key_missing")):
		return status, "Not available: " + codeLast(cmp.Or(refused.Detail, text))
	case cause.Reason == fault.ObjectDamaged, cause.Reason == fault.ObjectStoreUnavailable:
		return status, "Cannot be read: " + codeLast(cmp.Or(cause.Detail, text))
	case isPush && (notStored.Reason != "" || cause.Reason == fault.Encryption):
		return status, "The message was not stored: " + codeLast(cmp.Or(notStored.Reason, cause.Detail))
	case cause.Reason == fault.Encryption:
		return status, "Not available: " + codeLast(cmp.Or(cause.Detail, text))
	case status >= http.StatusInternalServerError:
		return status, "The request failed; the database may be down or slow. Run `waggle doctor`. Cause: " +
			choose(text == "pool", "no database connection", text)
	}
	return status, codeLast(text)
}

// wordingOf leaves out the code that a response may have in the place of its message.
func wordingOf(e *client.Error) string {
	if apiCode.MatchString(e.Message) {
		return cmp.Or(e.Detail, strings.ReplaceAll(e.Message, "_", " "))
	}
	return strings.TrimSuffix(e.Message+": "+e.Detail, ": ")
}

func codeLast(text string) string { return leadingCode.ReplaceAllString(text, "$2 ($1)") }

// isFeatureOff reports whether a feature is switched off or waits for the end of an upgrade.
func isFeatureOff(e *client.Error) bool {
	return e.Reason == fault.MigrationRequired || strings.HasSuffix(cmp.Or(e.Code, e.Message), "_disabled")
}
