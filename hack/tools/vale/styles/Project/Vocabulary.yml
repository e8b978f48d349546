# Everyday words that have a standard Kubernetes term. Each key is a regular expression.
extends: substitution
message: "Write '%s' instead of '%s'."
level: error
scope: raw
ignorecase: true
swap:
  '(?<!connection )refus(?:e|es|ed|ing|als?)': reject
  'switch(?:es|ed|ing)? (?:(?:it|them) )?on': enable
  'switch(?:es|ed|ing)? (?:(?:it|them) )?off': disable
  'ask(?:s|ed|ing)? for': request
  'outdated': stale
  'folders?': directory
