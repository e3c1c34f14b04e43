"""Answers the user's requests to the assistant without a language model.

Each kind of request that `sloth.assistant.english` recognizes has a handler, which is called an intent.
"""
