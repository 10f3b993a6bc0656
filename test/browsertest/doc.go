// Package browsertest uses the dashboard of broker processes through headless Chromium. It has only tests, which are
// skipped unless chromium is in PATH or CHROMIUM holds its path.
package browsertest
