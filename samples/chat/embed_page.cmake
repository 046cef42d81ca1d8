# cmake -D OUT=page.inc -D "FILES=a.html;b.js" -P embed_page.cmake: writes {"name", "contents"}, for
# each file, so that the node needs nothing beside its program.
file(WRITE ${OUT} "")
foreach(file ${FILES})
  get_filename_component(name ${file} NAME)
  file(READ ${file} text)
  file(APPEND ${OUT} "{\"${name}\", R\"~page~(${text})~page~\"},\n")
endforeach()
