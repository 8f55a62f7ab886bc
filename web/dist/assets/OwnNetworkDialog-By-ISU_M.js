import"./index-zhTiUDAy.js";import{N as t}from"./NetworkDialog-oGxpFARL.js";function n(o,e){t(o,{network:{prefix:"",type:"ours"},listed:[],get onclose(){return e.onclose}})}export{n as default};
