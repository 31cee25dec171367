"""The campaign page, which shows a campaign's JSON document as one offline file, and within `splitbrain serve`.

`page.write_campaign` writes the file, and `page.illustrated` gives the server the same content.
"""
