name: Enhancement
description: Suggest a change or a new feature
labels: [kind/feature]
body:
- type: textarea
  id: need
  attributes:
    label: What do you want to do, and what prevents it today?
  validations:
    required: true
- type: textarea
  id: proposal
  attributes:
    label: What would you change?
    description: Say whether KEP-5972 covers it. Anything beyond the KEP must be opt-in.
