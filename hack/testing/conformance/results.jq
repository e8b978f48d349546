# Prints an object for each completed spec. The input is ginkgo's JSON report.
.[].SpecReports[]
| select(
    .LeafNodeType == "It"
    and (.State | IN("skipped", "pending", "interrupted", "aborted") | not)
    and (.Failure.Message // "" | startswith("A suite timeout") | not)
  )
| {
    name: (.ContainerHierarchyTexts + [.LeafNodeText] | join(" ")),
    state: (if .State == "passed" then "passed" else "failed" end),
    seconds: (.RunTime / 1e9),
    why: (.Failure.Message // "" | gsub("\\s+"; " ") | .[:300])
  }
