"""The campaign page, which shows a campaign's JSON document as one offline file, and within `splitbrain serve`."""
