# Words that have a standard Kubernetes term. Each key is a regular expression. Words that are
# correct in some contexts ("stopped", "record", "known") are left to review.
extends: substitution
message: "Write '%s' instead of '%s'."
level: error
scope: raw
ignorecase: true
swap:
  'room': capacity
  '(?:takes?|taken|taking|took) (?:(?:it|them) )?on': allocate
  '(?:takes?|taken|taking|took) (?:(?:it|them) )?back': revert
  'ask(?:s|ed|ing)? for': request
  '(?<!connection )refus(?:e|es|ed|ing|als?)': reject
  'switch(?:es|ed|ing)? (?:(?:it|them) )?on': enable
  'switch(?:es|ed|ing)? (?:(?:it|them) )?off': disable
  'mend(?:s|ed|ing)?': fix
  '(?:known|a|our|its) faults?(?! injection)': bug
  'ended': exited, completed or terminated
  '(?:goes|go|going|went) on': keep running, or continue
  'side by side': concurrently
  'kept': retained
  'written down|writes? down': checkpoint
  'remember(?:s|ed|ing)?': cache
  '(?<![.])for(?:gets?|got|gotten|getting)': evict
  'abandon(?:s|ed|ing)?': cancel
  'outdated': stale
  'paced|pacing': concurrency-limited
  'takes? turns|(?:its|their) turn': slot
  'crowded': over the limit
  'patience': timeout
  'heed(?:s|ed|ing)?': honor
  '(?<!kind: )(?<!")stages?': state, or step
  'of the pod''s own': pod-level
  'ha(?:s|ve) to (?:itself|themselves)': exclusively allocated
  'announc(?:e|es|ed|ing|ements?)': emit an event
  'books': accounting
  'from here': from this project
  'ours': this project's
  'programs': binaries
  'folders?': directory
  'without that': without, followed by a noun or a gerund
  'for good': permanently
  'anew': again
