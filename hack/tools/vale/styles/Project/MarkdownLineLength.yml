# Limits Markdown prose. Code blocks, tables and lines with a URL cannot be wrapped and are exempt.
extends: script
message: "Wrap this line at 100 columns."
level: error
scope: raw
script: |
  text := import("text")

  matches := []
  offset := 0
  fenced := false
  for line in text.split(scope, "\n") {
    if text.re_match("^ *```", line) {
      fenced = !fenced
    } else if !fenced && text.re_match(`.{101}`, line) && !text.re_match(`^ *\||https?://`, line) {
      matches = append(matches, {begin: offset, end: offset + len(line)})
    }
    offset += len(line) + 1
  }
