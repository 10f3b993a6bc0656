package node

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"runtime/pprof"
	"runtime/trace"
	"strconv"
	"time"

	"waggle/internal/lib/retry"
)

// basicProfiles is the default of Config.Profiles. Importing net/http/pprof here would add its routes to the http.DefaultServeMux of every
// application that embeds a broker.
func basicProfiles() http.Handler {
	timed := func(start func(io.Writer) error, stop func(), defaultSeconds int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if err := start(w); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			defer stop()
			seconds, _ := strconv.Atoi(r.FormValue("seconds"))
			_ = retry.Sleep(r.Context(), time.Duration(min(cmp.Or(seconds, defaultSeconds), 3600))*time.Second)
		}
	}
	routes := http.NewServeMux()
	routes.Handle("/debug/pprof/profile", timed(pprof.StartCPUProfile, pprof.StopCPUProfile, 30))
	routes.Handle("/debug/pprof/trace", timed(trace.Start, trace.Stop, 1))
	routes.HandleFunc("/debug/pprof/symbol", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "num_symbols: 0") }) // profiles carry theirs
	for _, profile := range pprof.Profiles() {
		routes.HandleFunc("/debug/pprof/"+url.PathEscape(profile.Name()), func(w http.ResponseWriter, r *http.Request) {
			debug, _ := strconv.Atoi(r.FormValue("debug"))
			_ = profile.WriteTo(w, debug)
		})
	}
	routes.HandleFunc("/debug/pprof/{$}", func(w http.ResponseWriter, _ *http.Request) {
		for _, profile := range pprof.Profiles() {
			fmt.Fprintln(w, profile.Name())
		}
	})
	return routes
}
